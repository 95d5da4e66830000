//! The kinds of the secret for tokens. A byte behind the random ones tells them apart, so that
//! 0.1.0 can still read the log and the snapshots.

/// Number of random bytes in a secret.
pub const SECRET_BYTES: usize = 32;

/// Where a secret for tokens comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretKind {
    /// It was made while a member of 0.1.0 may have run, which writes it into files that leave it.
    Exposed,
    /// It turned authentication on.
    Enabling,
    /// It is taken only if there is no secret, and never turns authentication on.
    Filling,
    /// It replaces any secret, and never turns authentication on. Members have different ones if
    /// some went back to 0.1.0, which ignores this kind.
    Replacing,
}

impl SecretKind {
    /// Returns the kind of a secret; `None` if it is empty.
    pub fn of(secret: &[u8]) -> Option<SecretKind> {
        match secret.get(SECRET_BYTES) {
            Some(1) => Some(SecretKind::Enabling),
            Some(2) => Some(SecretKind::Filling),
            Some(3) => Some(SecretKind::Replacing),
            Some(_) | None => (!secret.is_empty()).then_some(SecretKind::Exposed),
        }
    }

    /// Returns a secret of this kind.
    pub fn mark(self, random: [u8; SECRET_BYTES]) -> Vec<u8> {
        let mark = match self {
            SecretKind::Exposed => None,
            SecretKind::Enabling => Some(1),
            SecretKind::Filling => Some(2),
            SecretKind::Replacing => Some(3),
        };
        random.into_iter().chain(mark).collect()
    }
}
