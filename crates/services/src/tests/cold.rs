//! Values that are read from the disk for a response.

use ::member::{Readers, Reuse};
use mvcc::{KeyRange, RangeRequest, Store, Version};
use prost::Message;
use tokio_stream::StreamExt;
use tonic::{Code, Status};

use super::api;
use super::evicted::Segments;
use crate::answer::{Ahead, Encoding, Long};
use crate::convert::{KeyForm, RangeAnswer};

const KEYS: u16 = 1_000;

fn key(number: u16) -> Vec<u8> {
    format!("{number:04}").into_bytes()
}

fn value(number: u16) -> Vec<u8> {
    number.to_le_bytes().repeat([10, 2_000, 9_000][usize::from(number % 3)])
}

/// Returns a store of 7 MB in which all values are cold. They were written in reverse order.
fn cold_store() -> (Store, Segments) {
    let (mut store, mut segments) = (Store::new(), Segments::default());
    for number in (0..KEYS).rev() {
        let mut transaction = store.write();
        transaction.put(&key(number), &value(number), None);
        transaction.commit();
    }
    segments.evict(&mut store);
    assert!(all(&store).iter().all(Version::is_cold), "a value is resident");
    (store, segments)
}

fn all(store: &Store) -> Vec<Version> {
    store.now().range(&RangeRequest::of(KeyRange::all())).unwrap().versions
}

async fn list(store: &Store, readers: &Readers, form: KeyForm) -> Result<Encoding, Status> {
    let answer = RangeAnswer { header: None, versions: all(store), form, more: false, count: 0 };
    let Long { pieces, source, .. } = Long::of(answer.into(), Reuse::Unlikely);
    let memory = crate::answer::ListMemory::NONE;
    let versions = Ahead::open(readers, source, memory, std::future::pending()).await?;
    Ok(Encoding { pieces, versions })
}

async fn decoded(pieces: Encoding) -> Result<api::RangeResponse, Status> {
    let pieces: Result<Vec<_>, _> = pieces.collect().await;
    Ok(api::RangeResponse::decode(&*pieces?.concat()).unwrap())
}

#[tokio::test]
async fn list_is_loaded_while_it_is_read_and_leaves_its_values_cold() {
    let ((store, _segments), readers) = (cold_store(), Readers::default());
    let mut pieces = list(&store, &readers, KeyForm::Whole).await.unwrap();
    for _ in 0..20 {
        pieces.next().await.unwrap().unwrap();
    }
    assert!(readers.metrics().values() < u64::from(KEYS / 2), "too much was loaded ahead");
    let found = decoded(list(&store, &readers, KeyForm::Whole).await.unwrap()).await.unwrap();
    assert!(found.kvs.iter().map(|kv| kv.value.to_vec()).eq((0..KEYS).map(value)));
    assert!(all(&store).iter().all(Version::is_cold), "the list made a value resident");
}

#[tokio::test]
async fn get_makes_its_value_resident() {
    let ((mut store, _segments), key) = (cold_store(), key(7));
    let loaded = Readers::default().load_one(store.get(&key).unwrap()).await.unwrap();
    assert_eq!(loaded.value(), value(7));
    store.adopt_values(std::num::NonZeroUsize::MAX);
    assert_eq!(store.get(&key).unwrap().value(), Some(&*value(7)));
}

#[tokio::test]
async fn list_fails_as_unavailable_wherever_the_disk_breaks_unless_it_needs_no_values() {
    let ((store, segments), readers) = (cold_store(), Readers::default());
    let begun = list(&store, &readers, KeyForm::Whole).await.unwrap();
    segments.break_down();
    assert_eq!(decoded(begun).await.unwrap_err().code(), Code::Unavailable);
    let status = list(&store, &readers, KeyForm::Whole).await.err().unwrap();
    assert!(status.message().contains("cannot be read from the disk"), "{status}");
    assert_eq!(crate::queue::plain(status).code(), Code::Unavailable);
    let keys = decoded(list(&store, &readers, KeyForm::KeyOnly).await.unwrap()).await.unwrap();
    assert_eq!(keys.kvs.len(), usize::from(KEYS));
}
