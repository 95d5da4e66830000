//! A simulated object store. It does not encrypt, but remembers the key of each file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use backup_core::clock::{Millis, SECOND};
use backup_core::store::{Cause, Content, Entry, KeyId, ObjectStore, Sink, StoreError};

use super::{EPOCH, Fault, Options};
use crate::executor::{Timers, lock};
use crate::rng::Random;

/// How long files cannot be deleted with [`Fault::Lock`].
pub(super) const LOCKED: Millis = 8 * SECOND;

/// A file.
#[derive(Clone, Debug)]
pub(super) struct Object {
    bytes: Arc<Vec<u8>>,
    key: KeyId,
    pub(super) stored_at: Millis,
    pub(super) is_damaged: bool,
    pub(super) is_held: bool,
}

/// Files, and the keys with which they are read. It answers at once, and never fails.
#[derive(Clone, Debug, Default)]
pub(super) struct Files {
    pub(super) objects: BTreeMap<String, Object>,
    pub(super) keys: Vec<KeyId>,
}

/// The store that all clusters share.
#[derive(Debug)]
pub(super) struct Bucket {
    timers: Arc<Timers>,
    latency: Millis,
    is_locking: bool,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) files: Files,
    /// Uploads that are under way, with their ends. They finish even if their process dies.
    landing: Vec<(Millis, String, Object)>,
    /// Until when each fault lasts.
    suffers: BTreeMap<Fault, Millis>,
    /// The files that writers have deleted since the last audit.
    pub(super) deleted: BTreeMap<String, Object>,
    /// When the first upload began.
    pub(super) first_stored: Option<Millis>,
    /// When a fault last took a file or a key.
    pub(super) harmed_at: Option<Millis>,
    /// All keys that there ever were.
    pub(super) all_keys: Vec<KeyId>,
    /// What has happened, with the times.
    pub(super) log: Vec<(Millis, String)>,
    /// The clusters that have written to each directory.
    pub(super) writers: BTreeMap<String, BTreeSet<usize>>,
}

/// The connection of one process.
pub(super) struct Client {
    bucket: Arc<Bucket>,
    site: usize,
    random: Mutex<Random>,
}

impl Bucket {
    pub(super) fn new(options: &Options, timers: Arc<Timers>) -> Bucket {
        let is_locking = options.has(Fault::Lock);
        Bucket { timers, latency: options.latency, is_locking, state: Mutex::default() }
    }

    pub(super) fn client(self: &Arc<Self>, site: usize, seed: u64) -> Client {
        Client { bucket: Arc::clone(self), site, random: Mutex::new(Random::new(seed)) }
    }

    /// Finishes the uploads that are due.
    pub(super) fn land(&self, now: Millis) {
        let State { landing, files, .. } = &mut *lock(&self.state);
        let due = landing.extract_if(.., |(at, ..)| *at <= now);
        files.objects.extend(due.map(|(_, path, object)| (path, object)));
    }

    pub(super) fn suffer(&self, fault: Fault, until: Millis) {
        lock(&self.state).suffers.insert(fault, until);
    }

    pub(super) fn heal(&self) {
        lock(&self.state).suffers.clear();
    }

    fn suffers(&self, fault: Fault) -> bool {
        lock(&self.state).suffers.get(&fault).is_some_and(|until| self.timers.now() < *until)
    }

    /// Does something to a file or to the keys.
    pub(super) fn strike(&self, fault: Fault, random: &mut Random) {
        let State { files, harmed_at, all_keys, .. } = &mut *lock(&self.state);
        let wants_snapshot = fault == Fault::Wipe || random.chance(300);
        let fits = |path: &&String| {
            !path.contains("/pins/") && (!wants_snapshot || path.contains("/snapshots/"))
        };
        let mut paths: Vec<String> = files.objects.keys().filter(fits).cloned().collect();
        if fault != Fault::Wipe {
            random.shuffle(&mut paths);
            paths.truncate(1);
        }
        if fault == Fault::NewKey {
            all_keys.push(KeyId(all_keys.len() as u64 + 1));
            files.keys.insert(0, KeyId(all_keys.len() as u64));
        } else if fault == Fault::LostKey && files.keys.len() > 1 {
            files.keys.truncate(1);
            *harmed_at = Some(self.timers.now());
        }
        for path in paths {
            let object = files.objects.get_mut(&path).expect("it was listed");
            object.is_held |= fault == Fault::Hold;
            if fault == Fault::Damage && !object.is_damaged {
                let bytes = Arc::make_mut(&mut object.bytes);
                let at = random.index(bytes.len());
                if random.chance(500) {
                    bytes.truncate(at)
                } else {
                    bytes[at] ^= 1
                }
                object.is_damaged = true;
            } else if matches!(fault, Fault::Loss | Fault::Wipe) {
                files.objects.remove(&path);
            } else {
                continue;
            }
            *harmed_at = Some(self.timers.now());
        }
    }
}

impl State {
    /// Returns whether a snapshot of a history is on its way.
    pub(super) fn awaits_snapshot_of(&self, id: store::HistoryId) -> bool {
        self.landing.iter().any(|(_, path, _)| path.starts_with(&format!("{id}/snapshots/")))
    }
}

impl Client {
    fn delay(&self) -> Millis {
        let factor = if self.bucket.suffers(Fault::Slowness) { 30 } else { 1 };
        1 + lock(&self.random).exponential(self.bucket.latency * factor / 2)
    }

    fn refusal(&self, path: &str) -> Result<(), StoreError> {
        let is_snapshot =
            path.contains("/snapshots/") && self.bucket.suffers(Fault::SnapshotRefusal);
        match is_snapshot || self.bucket.suffers(Fault::Refusal) {
            true => Err(StoreError::new(Cause::Other, "503")),
            false => Ok(()),
        }
    }

    /// Sends a request, and waits for its answer.
    async fn call<T>(
        &self,
        work: impl FnOnce(&mut State) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.bucket.timers.sleep(self.delay()).await;
        let answer = self.refusal("").and_then(|()| work(&mut lock(&self.bucket.state)));
        self.answer(answer).await
    }

    async fn answer<T>(&self, answer: Result<T, StoreError>) -> Result<T, StoreError> {
        self.bucket.timers.sleep(self.delay()).await;
        let is_lost = self.bucket.suffers(Fault::LostAnswer) && lock(&self.random).chance(500);
        if is_lost { Err(StoreError::new(Cause::Other, "no answer")) } else { answer }
    }
}

#[async_trait]
impl ObjectStore for Client {
    async fn directories(&self) -> Result<Vec<String>, StoreError> {
        self.call(|state| Ok(state.files.top())).await
    }

    async fn list(&self, directory: &str, after: &str) -> Result<Vec<Entry>, StoreError> {
        let mut entries = self.call(|state| Ok(state.files.entries(directory, after))).await?;
        if self.bucket.suffers(Fault::CutListing) && !entries.is_empty() {
            entries.truncate(1 + lock(&self.random).index(entries.len()));
        }
        Ok(entries)
    }

    async fn put(&self, path: &str, key: KeyId, content: Content) -> Result<u64, StoreError> {
        let bytes = Arc::new(content.collect::<Result<Vec<_>, _>>()?.concat());
        let (len, now) = (bytes.len() as u64, self.bucket.timers.now());
        let delay = self.delay() * if path.contains("/snapshots/") { 8 } else { 1 };
        let accepted = self.refusal(path);
        if accepted.is_ok() {
            let mut state = lock(&self.bucket.state);
            let object =
                Object { bytes, key, stored_at: now + delay, is_damaged: false, is_held: false };
            state.log.push((now, format!("cluster {} puts {path}", self.site)));
            state.first_stored.get_or_insert(now);
            state.landing.push((now + delay, path.to_owned(), object));
            let directory = path.split('/').next().unwrap_or_default();
            state.writers.entry(directory.to_owned()).or_default().insert(self.site);
        }
        self.bucket.timers.sleep(delay).await;
        self.answer(accepted.map(|()| len)).await
    }

    async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        sink(&self.call(|state| state.files.content(path)).await?)
    }

    async fn delete(&self, path: &str) -> Result<(), StoreError> {
        let locked = if self.bucket.is_locking { LOCKED } else { 0 };
        self.call(|state| match state.files.objects.get(path) {
            Some(object)
                if object.is_held || self.bucket.timers.now() < object.stored_at + locked =>
            {
                Err(StoreError::new(Cause::Denied, "locked"))
            }
            Some(_) | None => {
                state.log.push((self.bucket.timers.now(), format!("{path} is deleted")));
                state.deleted.extend(state.files.objects.remove_entry(path));
                Ok(())
            }
        })
        .await
    }

    async fn time(&self) -> Result<Option<Millis>, StoreError> {
        self.call(|_| Ok(Some((EPOCH + self.bucket.timers.now()) / SECOND * SECOND))).await
    }

    fn keys(&self) -> Result<Vec<KeyId>, StoreError> {
        Ok(lock(&self.bucket.state).files.keys.clone())
    }
}

impl Files {
    fn top(&self) -> Vec<String> {
        let names: BTreeSet<&str> =
            self.objects.keys().filter_map(|path| path.split('/').next()).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    fn entries(&self, directory: &str, after: &str) -> Vec<Entry> {
        let prefix = format!("{directory}/");
        let entry = |(path, object): (&String, &Object)| {
            let name = path.strip_prefix(&prefix)?.to_owned();
            Some(Entry { name, bytes: object.bytes.len() as u64 })
        };
        let found = self.objects.range(format!("{prefix}{after}")..).map_while(entry);
        found.filter(|entry| entry.name != after).collect()
    }

    fn content(&self, path: &str) -> Result<Arc<Vec<u8>>, StoreError> {
        let object =
            self.objects.get(path).ok_or_else(|| StoreError::new(Cause::Missing, "404"))?;
        match object.key == KeyId::NONE || self.keys.contains(&object.key) {
            true => Ok(Arc::clone(&object.bytes)),
            false => Err(StoreError::new(Cause::Unusable, "its key is not there")),
        }
    }
}

#[async_trait]
impl ObjectStore for Files {
    async fn directories(&self) -> Result<Vec<String>, StoreError> {
        Ok(self.top())
    }

    async fn list(&self, directory: &str, after: &str) -> Result<Vec<Entry>, StoreError> {
        Ok(self.entries(directory, after))
    }

    async fn put(&self, path: &str, _: KeyId, _: Content) -> Result<u64, StoreError> {
        panic!("a restore writes {path}")
    }

    async fn read(&self, path: &str, sink: Sink<'_>) -> Result<(), StoreError> {
        sink(&self.content(path)?)
    }

    async fn delete(&self, path: &str) -> Result<(), StoreError> {
        panic!("a restore deletes {path}")
    }

    async fn time(&self) -> Result<Option<Millis>, StoreError> {
        Ok(None)
    }

    fn keys(&self) -> Result<Vec<KeyId>, StoreError> {
        Ok(self.keys.clone())
    }
}
