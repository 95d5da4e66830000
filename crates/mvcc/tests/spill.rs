//! Stores whose values are spilled, or left in a file, are equal to those in memory.

use std::sync::{Arc, Mutex, Weak};

use mvcc::{
    Changes, KeyRange, LoadError, Loader, Records, RecordsError, Revision, Scratch, ScratchError,
    SegmentFile, Snapshot, Spill, Store, Unreadable, View,
};

use crate::files::{self, File, Files};

const RUN_BYTES: usize = 2_000;

/// Files in memory, which may have so many bytes together.
#[derive(Debug)]
struct Disk(usize, Mutex<Vec<Weak<File>>>);

impl Disk {
    fn of(bytes: usize) -> Arc<Disk> {
        Arc::new(Disk(bytes, Mutex::default()))
    }

    fn used(&self) -> usize {
        let files = self.1.lock().unwrap();
        files.iter().filter_map(Weak::upgrade).map(|file| file.0.lock().unwrap().len()).sum()
    }

    fn spill(self: &Arc<Disk>) -> Spill {
        Spill::to(self.clone()).in_runs_of(RUN_BYTES)
    }
}

impl Scratch for Disk {
    fn keep(&self, bytes: Vec<u8>) -> Result<Arc<dyn SegmentFile>, ScratchError> {
        if self.0 < self.used() + bytes.len() {
            return Err(ScratchError("full".to_owned()));
        }
        let file = Arc::new(File(Mutex::new(bytes), None));
        self.1.lock().unwrap().push(Arc::downgrade(&file));
        Ok(file)
    }
}

/// Makes a transaction that depends only on its number. Some write a key twice, or delete keys.
fn write(store: &mut Store, number: u64) {
    let mut transaction = store.write();
    for step in 0..=number % 3 {
        let random = mvcc::hash(&number.to_le_bytes(), step / 2);
        let key = format!("key{:02}", random % 60);
        if random % 11 == step && transaction.now().get(key.as_bytes()).is_some() {
            transaction.delete(KeyRange::Single(key.as_bytes()));
        } else {
            let value = format!("{number}.{step} ").repeat((random % 70) as usize);
            transaction.put(key.as_bytes(), value.as_bytes(), Some(7).filter(|_| random % 5 == 1));
        }
    }
    transaction.commit();
}

fn example(transactions: u64, is_compacted: bool) -> Store {
    let mut store = Store::new();
    (0..transactions).for_each(|number| write(&mut store, number));
    if is_compacted {
        store.compact(Revision(transactions / 2)).unwrap();
    }
    store
}

fn chunks(view: &View) -> Result<Vec<Vec<u8>>, Unreadable> {
    Snapshot::new(view.clone(), 500).collect()
}

fn load(store: &Store, spill: Option<&Spill>) -> Result<Store, LoadError> {
    let mut loader = Loader::new().spilling(spill.cloned());
    chunks(store.now()).unwrap().iter().try_for_each(|chunk| loader.push(chunk))?;
    loader.finish()
}

#[track_caller]
fn assert_same_numbers(one: &Store, other: &Store) {
    let numbers = |view: &View| (view.digest(), view.hash_kv(None), view.sizes());
    assert_eq!(numbers(one.now()), numbers(other.now()));
}

/// Also compares what a new member would get of the first store.
#[track_caller]
fn assert_same(one: &Store, other: &Store) {
    let saved = Files::default().save(&mut Store::copy_of(one.now()), 3_000);
    for store in [one, &files::load(&saved).unwrap()] {
        assert_same_numbers(store, other);
        assert!(chunks(store.now()).unwrap() == chunks(other.now()).unwrap());
    }
}

#[test]
fn spilled_store_is_equal_and_has_no_values_in_memory() {
    for (transactions, is_compacted) in [(0, false), (2, false), (400, false), (400, true)] {
        let store = example(transactions, is_compacted);
        let spilled = load(&store, Some(&Disk::of(usize::MAX).spill())).unwrap();
        assert_eq!(spilled.footprint().value_bytes, 0);
        assert_same(&spilled, &load(&store, None).unwrap());
    }
}

#[test]
fn history_that_is_to_be_dropped_takes_no_space() {
    for transactions in 300..330 {
        let (store, disk) = (example(transactions, true), Disk::of(usize::MAX));
        let mut spilled = load(&store, Some(&disk.spill().without_history())).unwrap();
        let mut plain = load(&store, None).unwrap();
        assert_same_numbers(&spilled, &plain);
        assert!(chunks(spilled.now()).is_err());
        spilled.drop_history();
        plain.drop_history();
        assert_same(&spilled, &plain);
        assert!(disk.used() <= plain.now().sizes().live_bytes + plain.now().sizes().past_bytes);
    }
}

#[test]
fn later_writes_leave_memory_and_dead_ones_leave_the_disk() {
    for keeps_history in [true, false] {
        let (mut plain, disk) = (example(100, false), Disk::of(usize::MAX));
        let spills = [disk.spill(), Spill::nowhere().in_runs_of(RUN_BYTES)];
        let mut stores = spills.each_ref().map(|spill| load(&plain, Some(spill)).unwrap());
        for number in 100..1_500 {
            for store in stores.iter_mut().chain([&mut plain]) {
                write(store, number);
                if !keeps_history {
                    store.drop_history();
                }
            }
            let sizes = plain.now().sizes();
            let allowed = 2 * RUN_BYTES + (sizes.live_bytes + sizes.past_bytes) / 16;
            for (store, spill) in stores.iter_mut().zip(&spills) {
                spill.relieve(store).unwrap();
                assert!(store.footprint().value_bytes <= allowed, "{:?}", store.footprint());
            }
        }
        assert_same(&stores[0], &plain);
        assert_same_numbers(&stores[1], &plain);
        assert!(chunks(stores[1].now()).is_err());
        assert!(keeps_history || disk.used() < 3 * plain.now().sizes().live_bytes);
        drop(stores);
        assert_eq!(disk.used(), 0);
    }
}

#[test]
fn full_disk_is_not_taken_for_damage() {
    let (store, full) = (example(100, false), ScratchError("full".to_owned()));
    let refused = load(&store, Some(&Disk::of(RUN_BYTES).spill())).unwrap_err();
    assert_eq!(refused, LoadError::Scratch(full.clone()));
    let spill = Disk::of(0).spill();
    let mut store = load(&Store::new(), Some(&spill)).unwrap();
    (0..100).for_each(|number| write(&mut store, number));
    assert_eq!(spill.relieve(&mut store), Err(full));
}

/// Returns the records of a store, and their file. They stay there if `is_placed`.
fn records(
    store: &Store,
    is_placed: bool,
    (compacted, has_lease): (Option<Revision>, bool),
) -> (Records, Arc<File>) {
    let file = Arc::new(File(Mutex::default(), None));
    let detached = store.now().leased().filter(|_| !has_lease).map(|(_, meta)| meta.change());
    let mut records = Records::new(compacted, Some(file.clone()), detached.collect());
    for version in Changes::of(store.view()).iter_from(0) {
        let (version, mut bytes) = (version.load().unwrap(), file.0.lock().unwrap());
        bytes.extend(&b"gap"[..version.encoded_len() % 3]);
        let offset = is_placed.then_some(bytes.len() as u64);
        bytes.extend(version.record());
        records.push(version.change(), version.kind(), version.record(), offset).unwrap();
    }
    (records, file)
}

#[test]
fn records_that_stay_in_their_file_give_an_equal_store() {
    let store = example(300, false);
    let revision = store.now().revision();
    for (compacted, has_lease) in [(None, true), (None, false), (Some(Revision(99)), true)] {
        let [placed, plain] = [true, false].map(|is_placed| {
            records(&store, is_placed, (compacted, has_lease)).0.finish(revision).unwrap()
        });
        assert_same(&placed, &plain);
        assert_eq!(placed.now().leased().next().is_some(), has_lease);
        assert_eq!(placed.footprint().value_bytes == 0, has_lease);
        // The digest covers exactly the versions that the store has.
        let again = records(&plain, true, (compacted, true)).0.finish(revision).unwrap();
        assert_eq!(again.now().digest(), placed.now().digest());
        assert_eq!(again.now().digest() == store.now().digest(), has_lease && compacted.is_none());
    }
}

#[test]
fn file_that_changes_after_it_was_read_is_noticed() {
    let store = example(50, false);
    for has_lease in [true, false] {
        let (records, file) = records(&store, true, (None, has_lease));
        file.0.lock().unwrap().fill(b'x');
        match records.finish(store.now().revision()) {
            Ok(changed) => assert!(has_lease && chunks(changed.now()).is_err()),
            Err(error) => assert!(matches!(error, RecordsError::Unreadable(_)), "{error}"),
        }
    }
}
