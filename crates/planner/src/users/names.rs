//! The names of managed users and roles.
//!
//! The role marks a user as managed. A user is added before it gets the role, and can lose it by
//! hand, so the names that the operator draws also end with a checksum.

use sha2::{Digest as _, Sha256};

/// What the names of managed roles begin with.
const MARK: &str = "raftuser:";

/// Characters of a suffix. Without vowels, no word can pass for one.
const ALPHABET: &[u8] = b"0123456789bcdfghjklmnpqrstvwxz";

const RANDOM_CHARACTERS: usize = 5;
const SUFFIX_CHARACTERS: usize = 8;

/// A cluster, as the names of roles have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    /// Namespace of the `RaftCluster`.
    pub namespace: String,
    /// Name of the `RaftCluster`.
    pub cluster: String,
}

impl Scope {
    /// Returns the role of a `RaftUser`.
    #[must_use]
    pub fn role(&self, name: &str) -> String {
        format!("{MARK}{}/{}/{name}", self.namespace, self.cluster)
    }

    /// Returns the `RaftUser` of this cluster that a role belongs to.
    #[must_use]
    pub fn name_in<'a>(&self, role: &'a str) -> Option<&'a str> {
        let is_name = |name: &&str| {
            name.starts_with(is_plain) && name.chars().all(|it| is_plain(it) || "-.".contains(it))
        };
        role.strip_prefix(&self.role("")).filter(is_name)
    }

    /// Returns whether a role is marked for another namespace or cluster.
    #[must_use]
    pub fn is_foreign(&self, role: &str) -> bool {
        role.starts_with(MARK) && self.name_in(role).is_none()
    }

    /// Returns a name for a new user of a `RaftUser`.
    #[must_use]
    pub fn new_user(&self, name: &str, random: [u8; RANDOM_CHARACTERS]) -> String {
        self.with_checksum(&format!("{name}.{}", spelled(&random)))
    }

    /// Returns whether the operator has drawn a user's name for this cluster.
    #[must_use]
    pub fn has_drawn(&self, user: &str) -> bool {
        let start = owner_of(user).map(|name| &user[..name.len() + 1 + RANDOM_CHARACTERS]);
        start.is_some_and(|start| self.with_checksum(start) == user)
    }

    fn with_checksum(&self, start: &str) -> String {
        let hash = Sha256::digest(self.role(start));
        format!("{start}{}", spelled(&hash[..SUFFIX_CHARACTERS - RANDOM_CHARACTERS]))
    }
}

/// Returns the `RaftUser` that a user can belong to, by the form of its name.
#[must_use]
pub fn owner_of(user: &str) -> Option<&str> {
    let (name, suffix) = user.rsplit_once('.')?;
    (suffix.len() == SUFFIX_CHARACTERS && suffix.chars().all(is_plain)).then_some(name)
}

fn is_plain(character: char) -> bool {
    character.is_ascii_lowercase() || character.is_ascii_digit()
}

fn spelled(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(ALPHABET[usize::from(*byte) % ALPHABET.len()])).collect()
}
