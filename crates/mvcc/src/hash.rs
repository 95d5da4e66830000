//! XXH64, a hash of 64 bits, for checksums and for comparing members.
//!
//! It detects damage and divergence, but is not safe against deliberate collisions.

/// Returns the XXH64 hash of `bytes`. To hash several pieces as a chain, pass the previous hash as
/// the seed.
pub fn hash(bytes: &[u8], seed: u64) -> u64 {
    xxhash_rust::xxh64::xxh64(bytes, seed)
}

#[cfg(test)]
mod tests {
    use super::hash;

    #[test]
    fn hash_is_the_published_one() {
        assert_eq!(hash(b"", 0), 0xEF46_DB37_51D8_E999);
        assert_eq!(hash(b"abc", 0), 0x44BC_2CF5_AD77_0999);
    }

    #[test]
    fn every_bit_of_every_length_counts() {
        let bytes: Vec<u8> = (0..80).collect();
        for len in 0..bytes.len() {
            let whole = hash(&bytes[..len], 7);
            assert_ne!(whole, hash(&bytes[..len], 8), "seed is ignored at length {len}");
            for bit in 0..len * 8 {
                let mut flipped = bytes[..len].to_vec();
                flipped[bit / 8] ^= 1 << (bit % 8);
                assert_ne!(whole, hash(&flipped, 7), "bit {bit} of {len} bytes is ignored");
            }
        }
    }
}
