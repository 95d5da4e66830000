//! The table of what each version of Holdfast supports.
//!
//! The operator and the plugin know a cluster's [`Version`]. Peers announce a [`Level`] instead,
//! because builds with the same version number can differ. Both ask for a [`Capability`], and never
//! compare numbers themselves.
//!
//! To add a capability, give it a row with the next level in `Capability::row`, and raise
//! [`Level::CURRENT`]. A released row never changes: levels are sent to peers and stored.

pub mod promotion;
pub mod texts;

use std::fmt;

/// Something that not every version supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capability {
    /// Messages in both directions on one connection between peers.
    Duplex,
    /// Transactions that are nested deeper than the first log format allows.
    DeepTransactions,
    /// Commands about users and roles.
    Users,
    /// Commands for following another cluster.
    Following,
    /// The command that gives a history its ID, and selecting backups by that ID.
    Histories,
    /// Reports between peers about their disks, and requests for lost records.
    Reports,
    /// Answers to pings that contain the peer's time.
    ClockChecks,
    /// Telling peers which tokens are in use.
    SharedTokens,
    /// A secret for tokens that stays out of snapshots and backups.
    PrivateTokenSecret,
    /// Following changes of the source's users without a new copy.
    FollowingUsers,
    /// The storage format `segments`, and sending segments to a peer.
    Segments,
    /// The live page.
    LivePage,
    /// The flags for S3's bucket lookup, server-side encryption and checksums.
    S3Options,
    /// Restoring a backup by its name.
    RestoreByName,
    /// `--accept-loss` for restores and reverts.
    AcceptLoss,
    /// An image in the registry that the operator was installed with.
    DefaultImage,
    /// Announcing a [`Level`] to peers.
    LevelAnnouncement,
    /// Comparing the data of members.
    Comparison,
    /// Refusing writes beyond what fits into the memory limit, in both storage formats.
    MemoryPlan,
    /// Writing and reading compressed backups.
    CompressedBackups,
    /// Reverts of a namespace of Kubernetes, or of some kinds of changes.
    SelectiveReverts,
    /// Beginning a `RaftCluster` with a snapshot file, or with another repository.
    OutsideSources,
    /// Telling a peer that its long message is still arriving.
    ArrivalNotices,
    /// Reports with the stamps of the log's terms, and checks that cover the index of the keys.
    Stamps,
    /// Refusing changes of the membership without the operator's token.
    ProtectedMembership,
    /// Exchanging profiles, also with members that refuse each other.
    Profiles,
    /// `--output-file` for `backup restore` and `snapshot restore`.
    RestoreReports,
}

impl Capability {
    /// The table: the first level and the first version with each capability.
    ///
    /// Two releases call themselves 0.1.0: `985b12c` has level 0, and `b0c9229` has level 2.
    const fn row(self) -> (u8, [u32; 3]) {
        match self {
            Self::Duplex | Self::DeepTransactions => (1, [0, 1, 0]),
            Self::Users | Self::Following => (2, [0, 1, 0]),
            Self::Histories => (3, [0, 2, 0]),
            Self::Reports
            | Self::ClockChecks
            | Self::SharedTokens
            | Self::PrivateTokenSecret
            | Self::FollowingUsers
            | Self::Segments
            | Self::LivePage
            | Self::S3Options
            | Self::RestoreByName
            | Self::AcceptLoss
            | Self::DefaultImage => (4, [0, 2, 0]),
            Self::LevelAnnouncement => (5, [0, 3, 0]),
            Self::Comparison
            | Self::MemoryPlan
            | Self::CompressedBackups
            | Self::SelectiveReverts
            | Self::OutsideSources
            | Self::ArrivalNotices => (6, [0, 3, 0]),
            Self::Stamps | Self::ProtectedMembership => (7, [0, 4, 0]),
            Self::Profiles | Self::RestoreReports => (8, [0, 5, 0]),
        }
    }

    /// Returns the first level that supports it.
    pub const fn level(self) -> Level {
        Level(self.row().0)
    }

    /// Returns the first version that supports it.
    pub const fn since(self) -> Version {
        let [major, minor, patch] = self.row().1;
        Version { major, minor, patch }
    }

    /// Returns whether a version, as `spec.version` has it, is too old for it. A text that is not a
    /// version lacks nothing: the planner refuses it for that reason.
    pub fn is_missing_in(self, version: &str) -> bool {
        Version::parse(version).is_some_and(|version| !version.supports(self))
    }
}

/// What a build supports, as one number. Each level includes all lower ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Level(pub u8);

impl Level {
    /// The level of this build.
    pub const CURRENT: Level = Capability::Profiles.level();

    /// Returns whether a build of this level has a capability.
    pub fn supports(self, capability: Capability) -> bool {
        capability.level() <= self
    }
}

/// A version of Holdfast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// The first number.
    pub major: u32,
    /// The second number.
    pub minor: u32,
    /// The third number.
    pub patch: u32,
}

impl Version {
    /// Reads three numbers below a million, such as `0.3.0`.
    pub fn parse(text: &str) -> Option<Version> {
        let number = |text: &str| text.parse::<u32>().ok().filter(|number| *number < 1_000_000);
        let mut numbers = text.split('.').map(number);
        let (major, minor, patch) = (numbers.next()??, numbers.next()??, numbers.next()??);
        numbers.next().is_none().then_some(Version { major, minor, patch })
    }

    /// Returns whether the last release with this number has a capability.
    pub fn supports(self, capability: Capability) -> bool {
        capability.since() <= self
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_their_numbers() {
        let is_missing = |version| Capability::Segments.is_missing_in(version);
        assert_eq!(["0.1.0", "0.1.12"].map(is_missing), [true; 2]);
        assert_eq!(["0.2.0", "0.10.0", "1.1.0"].map(is_missing), [false; 3]);
    }

    #[test]
    fn only_three_numbers_are_a_version() {
        assert_eq!(Version::parse("1.20.3").unwrap().to_string(), "1.20.3");
        for text in ["", "0.3", "0.3.0.1", "v0.3.0", "0.3.0-rc1", "0.1000000.0"] {
            assert_eq!(Version::parse(text), None, "{text}");
        }
    }

    #[test]
    fn released_levels_keep_their_numbers() {
        use Capability::{DeepTransactions, Histories, Reports, Users};
        let levels = [DeepTransactions, Users, Histories, Reports].map(|it| it.level().0);
        assert_eq!(levels, [1, 2, 3, 4]);
    }
}
