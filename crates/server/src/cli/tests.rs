//! Tests of subcommands.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use disk::RealDisk;
use member::random;
use raft::MemberId;
use replica::Replica;
use sha2::{Digest, Sha256};
use store::{Command, Put, StateMachine};
use tempfile::TempDir;

use super::*;

/// Members of the new cluster.
const MEMBERS: &str = "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380";

fn strings(words: &[&str]) -> Vec<OsString> {
    words.iter().map(Into::into).collect()
}

/// Runs a subcommand and returns its output, or its error.
fn run_words(words: &[&str]) -> Result<String, String> {
    let arguments = strings(words);
    let environment = BTreeMap::new();
    let mut out = Vec::new();
    let result = run(&arguments, &environment, &mut Printer::new(&mut out)).unwrap();
    let text = String::from_utf8(out).unwrap();
    match result {
        Ok(0) => Ok(text),
        Ok(_) => Err(text),
        Err(error) => Err(format!("{error:#}")),
    }
}

/// Writes a snapshot with two keys after three puts, in the format that a member sends.
fn snapshot_file(dir: &Path) -> PathBuf {
    let mut state_machine = StateMachine::new();
    for (key, value) in [("a", "1"), ("b", "1"), ("a", "2")] {
        let put = Put { key: key.into(), value: value.into(), ..Put::default() };
        state_machine.apply(&Command::Put(put)).result.unwrap();
    }
    let mut bytes: Vec<u8> = state_machine.snapshot().chunks().flat_map(Result::unwrap).collect();
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    let hash = Sha256::digest(&bytes);
    bytes.extend_from_slice(&hash);
    let path = dir.join("snapshot");
    fs::write(&path, bytes).unwrap();
    path
}

fn restore(dir: &Path, snapshot: &Path, name: &str, more: &[&str]) -> Result<String, String> {
    let address = if name == "a" { "http://10.0.0.1:2380" } else { "http://10.0.0.2:2380" };
    let data = dir.join(name);
    let words = [
        "snapshot",
        "restore",
        snapshot.to_str().unwrap(),
        "--name",
        name,
        "--data-dir",
        data.to_str().unwrap(),
        "--initial-cluster",
        MEMBERS,
        "--initial-advertise-peer-urls",
        address,
    ];
    run_words(&[&words, more].concat())
}

/// Opens a restored member.
fn open(data_dir: &Path) -> Replica {
    let dir = crate::layout::member_dir(data_dir);
    let identity = Replica::read_identity(&RealDisk::new(), &dir).unwrap();
    let options = replica::Options {
        dir,
        core: raft::Config::new(MemberId(identity.member_id), random::random()),
        tick_millis: 100,
        segment_bytes: wal::Options::SEGMENT_BYTES,
        snapshot_log_bytes_min: 1 << 20,
        storage: replica::StorageOptions::new(None, usize::MAX, 100),
        request_ticks_max: 10,
        executed_keys_max: replica::EXECUTED_KEYS_MAX,
        command_bytes_max: 1 << 20,
        quota_bytes: None,
        strict_reconfiguration: true,
        learners_max: 1,
        checks: replica::CheckOptions::default(),
    };
    Replica::open(Arc::new(RealDisk::new()), options).unwrap()
}

#[test]
fn commands_are_consistent() {
    member_flags::with_all(command()).debug_assert();
}

#[test]
fn values_of_a_member_are_no_subcommands() {
    for line in ["--name get", "-h", "--log-level status --ui", "--ui false", "--name a -- get"] {
        let words = strings(&Vec::from_iter(line.split(' ')));
        assert!(
            run(&words, &BTreeMap::new(), &mut Printer::new(&mut Vec::new())).is_none(),
            "{line}"
        );
    }
    assert!(run_words(&["-w", "json", "version"]).unwrap().starts_with("{\"etcd\":"));
}

#[test]
fn mistakes_name_what_is_meant() {
    for (words, text) in [
        (&["serve"][..], "unrecognized subcommand 'serve'"),
        (&["help", "snapshot", "sav"], "'save'"),
        (&["snapshot"], "Restore a member of a new cluster"),
        (&["status", "--endpoint", "x"], "'--endpoints'"),
    ] {
        let error = run_words(words).unwrap_err();
        assert!(error.contains(text), "{words:?}: {error}");
    }
}

#[test]
fn a_member_that_does_not_answer_is_named_and_fails_the_command() {
    let words = ["status", "--endpoints", "127.0.0.1:1", "-w", "json"];
    let text = run_words(&words).unwrap_err();
    assert!(text.starts_with("[{\"Endpoint\":\"127.0.0.1:1\",\"Error\":\""), "{text}");
}

#[test]
fn snapshot_save_gives_up_on_a_member_that_hangs() {
    let (dir, silent) =
        (TempDir::new().unwrap(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let endpoints = format!("--endpoints={}", silent.local_addr().unwrap());
    let file = dir.path().join("file").display().to_string();
    let error = run_words(&["snapshot", "save", &file, &endpoints, "--command-timeout=50ms"]);
    assert!(error.unwrap_err().contains("raise --command-timeout"));
}

#[test]
fn a_snapshot_is_described() {
    let dir = TempDir::new().unwrap();
    let path = snapshot_file(dir.path());
    let words = ["snapshot", "status", path.to_str().unwrap(), "-w", "json"];
    let described: serde_json::Value = serde_json::from_str(&run_words(&words).unwrap()).unwrap();
    assert_eq!(described["revision"], 4);
    assert_eq!(described["totalKey"], 2);
    assert_eq!(described["totalSize"], fs::metadata(path).unwrap().len());
}

#[test]
fn members_are_restored_to_one_cluster_that_is_new() {
    let dir = TempDir::new().unwrap();
    let path = snapshot_file(dir.path());
    let printed = ["a", "b"].map(|name| restore(dir.path(), &path, name, &[]).unwrap());
    let replicas = ["a", "b"].map(|name| open(&dir.path().join(name)));
    let [a, b] = replicas.each_ref().map(Replica::identity);
    assert_eq!(a.cluster_id, b.cluster_id);
    let founders = settings::InitialCluster::parse(MEMBERS).unwrap();
    let ids: Vec<u64> = founders
        .members()
        .map(|(_, urls)| crate::bootstrap::member_id(urls, "etcd-cluster"))
        .collect();
    assert_eq!([a.member_id, b.member_id], ids[..]);
    assert_ne!(a.cluster_id, crate::bootstrap::cluster_id(ids), "the old cluster had this ID");
    assert!(printed[0].ends_with("revision 1000000004, 2 keys\n"), "{}", printed[0]);

    let [a, b] = replicas.each_ref().map(Replica::published);
    assert_eq!(a.view.revision().0, 1_000_000_004);
    assert_eq!(a.view.compacted(), Some(a.view.revision()));
    assert_eq!(a.view.get(b"a").unwrap().load().unwrap().value(), b"2");
    assert_eq!(a.view.digest(), b.view.digest());
    assert_eq!(a.membership.members().len(), 2);
    let names: Vec<&str> = a.members.values().map(|member| member.name.as_str()).collect();
    assert!(names.contains(&"a") && names.contains(&"b"), "{names:?}");
}

#[test]
fn revisions_and_history_stay_if_asked_for() {
    let dir = TempDir::new().unwrap();
    let path = snapshot_file(dir.path());
    restore(dir.path(), &path, "a", &["--bump-revision=0", "--mark-compacted=false"]).unwrap();
    let published = open(&dir.path().join("a")).published();
    assert_eq!(published.view.revision().0, 4);
    assert_eq!(published.view.compacted(), None);
    let before = published.view.get_at(b"a", mvcc::Revision(2)).unwrap().unwrap();
    assert_eq!(before.load().unwrap().value(), b"1");
}

#[test]
fn a_directory_that_is_not_empty_is_left_alone() {
    let dir = TempDir::new().unwrap();
    let path = snapshot_file(dir.path());
    restore(dir.path(), &path, "a", &[]).unwrap();
    let error = restore(dir.path(), &path, "a", &[]).unwrap_err();
    assert!(error.ends_with("choose an empty directory, or one that does not exist"), "{error}");
    fs::create_dir_all(dir.path().join("b/lost+found")).unwrap();
    restore(dir.path(), &path, "b", &[]).unwrap();
}

#[test]
fn data_of_etcd_is_named_in_each_command() {
    let dir = TempDir::new().unwrap();
    let data = dir.path().join("data");
    fs::create_dir_all(data.join("member/snap")).unwrap();
    let database = data.join("member/snap/db");
    let mut page = vec![0; 4096];
    page[16..20].copy_from_slice(&[0xed, 0xda, 0x0c, 0xed]);
    fs::write(&database, page).unwrap();
    let error = run_words(&["verify", data.to_str().unwrap()]).unwrap_err();
    assert!(error.contains("/member/snap holds the data of an etcd member"), "{error}");
    let error = run_words(&["snapshot", "status", database.to_str().unwrap()]).unwrap_err();
    assert!(error.contains("/db is damaged or incomplete"), "{error}");
    let error = run_words(&["snapshot", "status", data.to_str().unwrap()]).unwrap_err();
    assert!(error.ends_with("/data is a directory, not a snapshot"), "{error}");
    let error = run_words(&["snapshot", "save", data.to_str().unwrap()]).unwrap_err();
    assert!(error.ends_with("/data is a directory: name a file to write"), "{error}");
}

#[test]
fn snapshots_that_are_not_whole_are_refused() {
    let dir = TempDir::new().unwrap();
    let path = snapshot_file(dir.path());
    let good = fs::read(&path).unwrap();
    let mut foreign = good.clone();
    foreign[..4].copy_from_slice(b"\0\0\0\0");
    let mut flipped = good.clone();
    flipped[100] ^= 1;
    let mut padded = good.clone();
    let at = padded.len() - 33;
    padded[at] = 1;
    let mut renamed = good.clone();
    *renamed.last_mut().unwrap() ^= 1;
    for (bytes, text) in [
        (&good[..500], "is incomplete or not a snapshot: its size is 500 bytes"),
        (&good[..32], "is incomplete or not a snapshot"),
        (&foreign, "is neither a snapshot of etcd nor of Holdfast: it begins with 00000000"),
        (&flipped, "is damaged"),
        (&padded, "after the data, where fewer than 512 zeros are expected"),
        (&renamed, "is damaged: its SHA-256 is"),
    ] {
        fs::write(&path, bytes).unwrap();
        let error = restore(dir.path(), &path, "a", &[]).unwrap_err();
        assert!(error.contains(text), "{error}");
        assert!(!dir.path().join("a").exists(), "a refused snapshot leaves nothing behind");
    }
    // Only the hash is wrong now, and its check can be skipped.
    restore(dir.path(), &path, "a", &["--skip-hash-check"]).unwrap();
}

#[test]
fn verify_finds_damaged_files() {
    let dir = TempDir::new().unwrap();
    let path = snapshot_file(dir.path());
    restore(dir.path(), &path, "a", &[]).unwrap();
    let data = dir.path().join("a");
    let words = ["verify", data.to_str().unwrap()];
    let text = run_words(&words).unwrap();
    assert!(text.contains("checkpoint-0000000000000001: sound"), "{text}");
    assert!(text.contains("revision 1000000004, 2 keys"), "{text}");

    let snapshot = data.join("member/checkpoint-0000000000000001");
    let mut bytes = fs::read(&snapshot).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&snapshot, bytes).unwrap();
    let text = run_words(&words).unwrap_err();
    assert!(text.contains("is damaged at offset"), "{text}");
    assert!(text.contains("no sound snapshot fits the log"), "{text}");
    assert!(run_words(&["verify", "/no/such/place"]).unwrap_err().contains("cannot verify"));
}

#[test]
fn every_command_has_help_at_every_level() {
    let help = |words: &[&[&str]]| run_words(&words.concat()).unwrap();
    for (name, leaf) in leaves(&command()) {
        let words = &Vec::from_iter(name.split(' '))[..];
        let (long, short) = (help(&[words, &["--help"]]), help(&[words, &["-h"]]));
        assert!(short.contains(&format!("Usage: holdfast {name}")), "{short}");
        assert!(short.lines().count() <= 32, "{short}");
        assert_eq!(help(&[&["help"], words]), long);
        if let [group, word] = words {
            assert_eq!(help(&[&[group, "help", word]]), long);
            assert!(help(&[&[group, "help"]]).contains(&format!("\n  {word} ")), "{name}");
        }
        let has_json = leaf.get_arguments().any(|flag| flag.get_long() == Some("write-out"));
        assert!(has_json || ["completions", "man"].contains(&&*name), "{name}");
    }
}

#[test]
fn completions_and_manual_page_have_commands_and_flags_of_a_member() {
    for shell in ["bash", "fish", "zsh"] {
        let script = run_words(&["completions", shell]).unwrap();
        assert!(script.contains("grant-permission") && script.contains("quota-backend-bytes"));
        assert!(!script.contains("test.coverprofile"), "fish takes no dot in the name of a flag");
    }
    let page = run_words(&["man"]).unwrap();
    for part in [".TH HOLDFAST 1", "holdfast snapshot save", r"\-\-quota\-backend", r"\-\-cacert"] {
        assert!(page.contains(part), "{part}");
    }
}
