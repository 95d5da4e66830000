//! What a history is made of.

/// A change of a key.
#[derive(Clone, Copy, Debug)]
pub struct Event<'e> {
    /// Its revision.
    pub revision: i64,
    /// The key.
    pub key: &'e [u8],
    /// The new value; empty for a deletion.
    pub value: &'e [u8],
    /// Number of puts since the key was created; 0 for a deletion.
    pub version: i64,
    /// Whether the new value has a lease.
    pub is_leased: bool,
    /// A time shortly after it, in milliseconds since 1970. Only backups have one.
    pub time: Option<u64>,
}
