//! Storing and restoring, without a cluster.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use mvcc::Revision;
use settings::{RepositoryConfig, Retention};
use store::{AuthChange, ChangeFile, Command, History, LeaseTable, Put, StateMachine};
use tempfile::TempDir;

use crate::directory::Directory;
use crate::pins::Pin;
use crate::repository::Repository;
use crate::restore::{Moment as At, Restored, restore};
use crate::retention::clean;
use crate::session::{Collected, FILE_BYTES, Mark, collect, continues};
use crate::stored::{Position, millis};
use crate::verify::verify;

/// A cluster that stores backups when it is told to. Its clock shows the number of writes.
struct Writer {
    state_machine: StateMachine,
    directory: Directory,
    stored: Position,
}

impl Writer {
    async fn new(repository: &TempDir, seconds: u64) -> Writer {
        let config =
            RepositoryConfig::new(format!("file://{}", repository.path().display())).unwrap();
        let repository = Repository::open(&config).unwrap();
        let directory = repository.directory(1);
        directory.create().unwrap();
        let state_machine = StateMachine::new();
        let stored = directory.put_snapshot(state_machine.snapshot(), at(seconds)).await.unwrap();
        Writer { state_machine, directory, stored: stored.last }
    }

    fn put(&mut self, value: &str) {
        let put = Put { key: "k".into(), value: value.to_owned().into(), ..Put::default() };
        self.state_machine.apply(&Command::Put(put)).result.unwrap();
    }

    /// Stores all changes as of this second.
    async fn store(&mut self, seconds: u64) {
        let view = self.state_machine.view();
        let marks = VecDeque::from([Mark { at: at(seconds), revision: view.revision() }]);
        let leases = self.state_machine.leases();
        let Collected { moments, last, .. } = collect(&view, leases, self.stored, &marks).unwrap();
        let file = ChangeFile {
            cluster_id: 1,
            after: self.stored.revision,
            last: last.revision,
            digest: last.digest,
            moments,
            leases: None,
            auth: Some(self.state_machine.auth().clone()),
        };
        self.directory.put_changes(&file, at(seconds)).await.unwrap();
        self.stored = last;
    }

    async fn snapshot(&self, seconds: u64) {
        let snapshot = self.state_machine.snapshot();
        self.directory.put_snapshot(snapshot, at(seconds)).await.unwrap();
    }

    /// Returns the value as of this second, and the second at which it was stored.
    async fn value_at(&self, seconds: u64) -> (String, u64) {
        let Restored { state_machine, at: stored, .. } =
            restore(&self.directory, At::Time(at(seconds)), History::Kept).await.unwrap();
        let view = state_machine.view();
        let value = view.get(b"k").map_or(&b""[..], |version| version.value().bytes());
        (String::from_utf8(value.to_vec()).unwrap(), millis(stored) / 1000)
    }
}

fn at(seconds: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(seconds)
}

#[tokio::test]
async fn every_stored_moment_is_restored() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    writer.put("a");
    writer.store(20).await;
    writer.put("b");
    writer.put("c");
    let behind = writer.stored;
    writer.store(30).await;
    // A leader that was replaced ends its upload late.
    writer.stored = behind;
    writer.store(31).await;
    writer.snapshot(35).await;
    let user = AuthChange::UserAdd { name: "ä".to_owned(), password_hash: None };
    writer.state_machine.apply(&Command::Auth(user)).result.unwrap();
    writer.store(40).await;
    let expected =
        [(10, "", 10), (19, "", 10), (20, "a", 20), (30, "c", 30), (34, "c", 31), (99, "c", 40)];
    for (seconds, value, stored) in expected {
        assert_eq!(writer.value_at(seconds).await, (value.to_owned(), stored), "{seconds}");
    }
    for (time, has_user) in [(39, false), (40, true)] {
        let restored = restore(&writer.directory, At::Time(at(time)), History::Kept).await.unwrap();
        assert_eq!(restored.state_machine.auth().user("ä").is_some(), has_user, "{time}");
    }
    let latest = restore(&writer.directory, At::Latest, History::Kept).await.unwrap().state_machine;
    assert_eq!(latest.digest(), writer.state_machine.digest());
    let third = restore(&writer.directory, At::Revision(Revision(3)), History::Kept).await.unwrap();
    assert_eq!(third.state_machine.view().revision(), Revision(3));
    for (wanted, why) in [
        (At::Time(at(9)), "the backups begin at 1970-01-01T00:00:10.000Z, with revision 1"),
        (At::Revision(Revision(5)), "revision 5 is not stored: the backups before it end at"),
    ] {
        let error =
            restore(&writer.directory, wanted, History::Kept).await.unwrap_err().to_string();
        assert!(error.starts_with(why), "{error}");
    }
}

#[tokio::test]
async fn after_a_gap_the_last_moment_before_is_restored() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    writer.put("a");
    writer.store(20).await;
    writer.put("b");
    writer.stored = continued(&writer);
    writer.put("c");
    writer.store(40).await;
    assert_eq!(writer.value_at(45).await, ("a".to_owned(), 20));
    writer.snapshot(50).await;
    assert_eq!(writer.value_at(45).await, ("a".to_owned(), 20));
    assert_eq!(writer.value_at(50).await, ("c".to_owned(), 50));
}

fn continued(writer: &Writer) -> Position {
    let view = writer.state_machine.view();
    Position { revision: view.revision(), digest: view.digest() }
}

#[tokio::test]
async fn new_cluster_with_the_id_of_an_earlier_one_begins_a_series() {
    let repository = tempfile::tempdir().unwrap();
    let mut earlier = Writer::new(&repository, 10).await;
    earlier.put("earlier");
    earlier.put("earlier still");
    earlier.store(20).await;
    assert!(continues(&earlier.state_machine.view(), earlier.stored));
    earlier.put("not stored yet");
    assert!(continues(&earlier.state_machine.view(), earlier.stored));

    let mut later = StateMachine::new();
    assert!(!continues(&later.view(), earlier.stored), "it is at an earlier revision");
    for value in ["new", "newer", "newest"] {
        let put = Put { key: "k".into(), value: value.into(), ..Put::default() };
        later.apply(&Command::Put(put)).result.unwrap();
    }
    assert!(!continues(&later.view(), earlier.stored), "it has another history");
    let mut later = Writer { state_machine: later, ..Writer::new(&repository, 30).await };
    later.snapshot(40).await;
    later.stored = continued(&later);
    later.put("last");
    later.store(50).await;
    for (seconds, value) in [(20, "earlier still"), (40, "newest"), (50, "last")] {
        assert_eq!(later.value_at(seconds).await.0, value);
    }
}

#[tokio::test]
async fn damaged_files_are_named() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    writer.put("a");
    writer.store(20).await;
    let changes = writer.directory.changes_since(UNIX_EPOCH).await.unwrap();
    let snapshots = writer.directory.snapshots().await.unwrap();
    for file in snapshots.iter().chain(&changes) {
        let name = file.name();
        let path = repository.path().join(name);
        let whole = std::fs::read(&path).unwrap();
        for damage in [&whole[..whole.len() - 1], &[&whole[..], b"x"].concat(), b""] {
            std::fs::write(&path, damage).unwrap();
            let error = restore(&writer.directory, At::Latest, History::Kept).await.unwrap_err();
            assert!(error.to_string().contains(name), "{error:#}");
        }
        std::fs::write(&path, whole).unwrap();
    }
    assert_eq!(writer.value_at(20).await, ("a".to_owned(), 20));
}

#[tokio::test]
async fn backups_are_verified_from_the_newest_snapshot_but_one() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    writer.put("a");
    writer.store(20).await;
    writer.snapshot(25).await;
    writer.put("b");
    writer.put("c");
    writer.store(30).await;
    writer.snapshot(35).await;
    writer.put("d");
    writer.store(40).await;
    let verified = verify(&writer.directory).await.unwrap();
    assert_eq!((verified.from, verified.until), (at(25), at(40)));
    assert_eq!((verified.revision, verified.keys, verified.files), (Revision(5), 1, 4));
    // Every file that is needed is checked, and only these.
    let changes = writer.directory.changes_since(UNIX_EPOCH).await.unwrap();
    let snapshots = writer.directory.snapshots().await.unwrap();
    for (file, is_needed) in [
        (&snapshots[0], false),
        (&changes[0], false),
        (&snapshots[1], true),
        (&changes[1], true),
        (&snapshots[2], true),
        (&changes[2], true),
    ] {
        let path = repository.path().join(file.name());
        let whole = std::fs::read(&path).unwrap();
        std::fs::write(&path, &whole[..whole.len() - 1]).unwrap();
        let verified = verify(&writer.directory).await;
        assert_eq!(verified.is_err(), is_needed, "{}", file.name());
        std::fs::write(&path, whole).unwrap();
    }
}

#[tokio::test]
async fn missing_changes_are_noticed_unless_a_snapshot_follows() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    writer.put("a");
    writer.stored = continued(&writer);
    writer.put("b");
    writer.store(20).await;
    let error = verify(&writer.directory).await.unwrap_err().to_string();
    assert!(error.starts_with("the changes between revision 1 and "), "{error}");
    writer.snapshot(30).await;
    assert_eq!(verify(&writer.directory).await.unwrap().from, at(30));
}

#[tokio::test]
async fn pinned_snapshots_survive_the_retention_until_they_expire() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    let year = Duration::from_secs(365 * 86_400);
    for seconds in [20, 30, 40] {
        writer.put("a");
        writer.store(seconds).await;
        writer.snapshot(seconds).await;
    }
    let snapshots = writer.directory.snapshots().await.unwrap();
    writer.directory.put_pin("kept", &Pin::new(&snapshots[1], year)).await.unwrap();
    let all = Duration::from_secs(5);
    let retention = Retention { every_moment: Some(all), daily: 0, weekly: 0, monthly: 0 };
    let cleaned = clean(&writer.directory, retention, at(50)).await.unwrap();
    assert_eq!(cleaned, Some(at(20)));
    let left = async || {
        let snapshots = writer.directory.snapshots().await.unwrap();
        snapshots.iter().map(|snapshot| millis(snapshot.until) / 1000).collect::<Vec<_>>()
    };
    assert_eq!(left().await, [20, 40]);
    assert_eq!(writer.directory.changes_since(UNIX_EPOCH).await.unwrap().len(), 1);
    let later = SystemTime::now() + 2 * year;
    assert_eq!(clean(&writer.directory, retention, later).await.unwrap(), Some(at(40)));
    assert_eq!(left().await, [40]);
    assert_eq!(writer.directory.pin("kept").await.unwrap(), None);
}

#[tokio::test]
async fn encrypted_backups_need_their_key_and_earlier_ones_stay_readable() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    writer.put("a");
    writer.store(20).await;
    let key = repository.path().join("key");
    std::fs::write(&key, [7; 32]).unwrap();
    let mut config =
        RepositoryConfig::new(format!("file://{}", repository.path().display())).unwrap();
    let plain = Repository::open(&config).unwrap().directory(1);
    config.encryption_keys = Some(key);
    writer.directory = Repository::open(&config).unwrap().directory(1);
    writer.put("secret value");
    writer.store(30).await;
    writer.snapshot(40).await;
    for (seconds, value) in [(20, "a"), (30, "secret value"), (40, "secret value")] {
        assert_eq!(writer.value_at(seconds).await.0, value, "{seconds}");
    }
    let error = restore(&plain, At::Latest, History::Kept).await.unwrap_err();
    assert!(format!("{error:#}").contains("it is encrypted with key"), "{error:#}");
    let newest = writer.directory.snapshots().await.unwrap().pop().unwrap();
    let stored = std::fs::read(repository.path().join(newest.name())).unwrap();
    assert!(!stored.windows(6).any(|bytes| bytes == b"secret"));
}

#[test]
fn mark_from_before_the_snapshot_takes_nothing_back() {
    let view = StateMachine::new().view();
    let marks = VecDeque::from([Mark { at: at(1), revision: Revision(1) }]);
    let stored = Position { revision: Revision(3), digest: 7 };
    let collected = collect(&view, &LeaseTable::default(), stored, &marks).unwrap();
    assert_eq!(collected.last, stored);
    assert_eq!(collected.moments[0].revision, stored.revision);
}

#[test]
fn large_changes_are_spread_over_files() {
    let mut state_machine = StateMachine::new();
    let mut marks = VecDeque::new();
    for seconds in 0..4 {
        let value = vec![b'v'; FILE_BYTES / 2 + 1].into();
        let put = Put { key: "k".into(), value, ..Put::default() };
        state_machine.apply(&Command::Put(put)).result.unwrap();
        marks.push_back(Mark { at: at(seconds), revision: state_machine.view().revision() });
    }
    let (view, leases) = (state_machine.view(), state_machine.leases());
    let stored = Position { revision: Revision(1), digest: 0 };
    let first = collect(&view, leases, stored, &marks).unwrap();
    assert_eq!((first.moments.len(), first.marks, first.last.revision), (2, 2, Revision(3)));
    marks.drain(..2);
    let second = collect(&view, leases, first.last, &marks).unwrap();
    let end = Position { revision: view.revision(), digest: view.digest() };
    assert_eq!((second.marks, second.last), (2, end));
}

#[tokio::test]
async fn history_that_is_not_wanted_takes_no_memory() {
    let repository = tempfile::tempdir().unwrap();
    let mut writer = Writer::new(&repository, 10).await;
    for seconds in 11..20 {
        (0..100).for_each(|number| writer.put(&number.to_string()));
        writer.store(seconds).await;
    }
    for (history, past_versions) in [(History::Kept, 899), (History::Forgotten, 0)] {
        let restored = restore(&writer.directory, At::Latest, history).await.unwrap();
        let view = restored.state_machine.view();
        assert_eq!(view.sizes().past_versions, past_versions, "{history:?}");
        assert_eq!(view.digest(), writer.state_machine.view().digest(), "{history:?}");
    }
}

#[test]
fn changes_of_a_long_interruption_are_spread_over_files() {
    let mut state_machine = StateMachine::new();
    let stored = Position { revision: Revision(1), digest: state_machine.view().digest() };
    let put = Put { key: "k".into(), value: vec![b'v'; FILE_BYTES / 2].into(), ..Put::default() };
    for _ in 0..3 {
        state_machine.apply(&Command::Put(put.clone())).result.unwrap();
    }
    let (view, leases) = (state_machine.view(), state_machine.leases());
    let marks = VecDeque::from([Mark { at: at(1), revision: view.revision() }]);
    let first = collect(&view, leases, stored, &marks).unwrap();
    assert_eq!((first.marks, first.last.revision), (0, Revision(3)));
    let second = collect(&view, leases, first.last, &marks).unwrap();
    assert_eq!((second.marks, second.last.digest), (1, view.digest()));
}
