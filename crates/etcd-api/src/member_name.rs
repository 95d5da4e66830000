//! Recognises an added member by its name before it has started.
//!
//! etcd's API has no name for such a member, and clients take the empty name to mean "unstarted".
//! So `holdfast member add` sends the name as metadata, and the server puts a checksum of it into
//! the new member's ID. Nothing else is stored, and members of any version can use the ID.
//!
//! ```text
//!   bits 63 to 32   as in any other ID
//!   bits 31 to 0    FNV-1a of those four bytes, in little-endian order, and the name
//! ```

/// Metadata key of `MemberAdd` requests, with the name of the new member.
pub const METADATA_KEY: &str = "holdfast-member-name-bin";

const FNV_OFFSET: u32 = 0x811c_9dc5;
const FNV_PRIME: u32 = 0x0100_0193;

/// Replaces the lower half of a new ID with the checksum of a name. The result is never zero.
#[must_use]
pub fn mark(id: u64, name: &[u8]) -> u64 {
    let upper = (id >> 32).max(1) << 32;
    let bytes = upper.to_le_bytes().into_iter().skip(4).chain(name.iter().copied());
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(FNV_PRIME);
    upper | u64::from(bytes.fold(FNV_OFFSET, step))
}

/// Returns whether an ID was marked with a name.
#[must_use]
pub fn is_marked(id: u64, name: &[u8]) -> bool {
    mark(id, name) == id
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_fits_only_its_own_name() {
        let names = Vec::from_iter((0..300).map(|number| format!("m{number}")));
        for plain in [0, 1, 0x3c35_20b8_46f8_cbea, u64::MAX] {
            for name in &names {
                let id = mark(plain, name.as_bytes());
                let fitting = names.iter().filter(|other| is_marked(id, other.as_bytes()));
                assert_eq!(Vec::from_iter(fitting), [name]);
                assert!(id != 0 && !is_marked(plain, name.as_bytes()));
            }
        }
    }
}
