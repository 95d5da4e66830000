//! Situations ("probes") that must occur somewhere in a run of many seeds. If one never occurs, the
//! simulation does not test what it should.

/// Declares the enum `Probe` of situations, and `Probes`, which counts them.
macro_rules! probes {
    ($($name:ident $text:literal,)*) => {
        /// A situation that must occur in some run.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Probe {
            $(#[doc = $text] $name,)*
        }

        impl Probe {
            /// All probes.
            pub const ALL: &[Probe] = &[$(Probe::$name,)*];

            /// Returns a description of the situation.
            #[must_use]
            pub fn text(self) -> &'static str {
                match self { $(Probe::$name => $text,)* }
            }
        }

        /// Counts how often each situation has occurred.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct Probes {
            counts: Vec<u64>,
        }

        impl Default for Probes {
            fn default() -> Probes {
                Probes { counts: vec![0; Probe::ALL.len()] }
            }
        }

        impl Probes {
            /// Counts an occurrence of the situation.
            pub fn hit(&mut self, probe: Probe) {
                self.counts[probe as usize] += 1;
            }

            /// Adds the counts of another run.
            pub fn add(&mut self, other: &Probes) {
                for (count, more) in self.counts.iter_mut().zip(&other.counts) {
                    *count += more;
                }
            }

            /// Returns how often the situation has occurred.
            #[must_use]
            pub fn count(&self, probe: Probe) -> u64 {
                self.counts[probe as usize]
            }

            /// Returns the description of each situation, and how often it has occurred.
            #[must_use]
            pub fn hits(&self) -> Vec<(&'static str, u64)> {
                Probe::ALL.iter().map(|probe| (probe.text(), self.count(*probe))).collect()
            }

            /// Returns the name of each situation, and whether it has occurred.
            #[must_use]
            pub fn occurred(&self) -> Vec<(&'static str, bool)> {
                vec![$((stringify!($name), self.count(Probe::$name) > 0),)*]
            }

            /// Returns the situations that never occurred.
            pub fn missing(&self) -> impl Iterator<Item = Probe> {
                Probe::ALL.iter().copied().filter(|probe| self.count(*probe) == 0)
            }
        }
    };
}

pub(crate) use probes;

probes! {
    LeaderElected "A leader was elected.",
    LaterTermElected "A leader was elected after an earlier one.",
    SplitVote "Two members campaigned in the same term.",
    CandidateYielded "A candidate followed the leader of its term.",
    LeaderSteppedDown "A leader stepped down without knowing another leader.",
    LeaderLearntTerm "A leader learnt of a later term.",
    TwoLeaders "Two members led different terms at the same time.",
    LeaderCrashed "A leader crashed.",
    LeaderPaused "A leader was paused, and still led when it continued.",
    LeaderStalled "The disk of a leader stopped answering.",
    PreVoteRefused "A pre-vote was refused.",
    VoteRefused "A vote was refused.",
    VoteIgnored "A vote request was ignored because the leader was alive.",
    LearnerVoted "A member voted that is not a voter in its own configuration.",
    StaleAppendAnswered "A leader of an old term was told of the current one.",
    EntryReplaced "An entry was replaced.",
    EntriesReplacedMany "More than three entries were replaced at once.",
    EarlierTermCommitted "Entries of an earlier term were committed together with one of the \
                          current term.",
    CommitAheadOfDisk "A member applied entries that were not on its disk.",
    AppendRejected "An append was rejected.",
    AppendLate "An append arrived that contained nothing new.",
    TransferBegun "A leader began to transfer its leadership.",
    TransferDone "The target of a leadership transfer led the next term.",
    TransferGivenUp "A leadership transfer was given up.",
    LeaderCrashedInTransfer "A leader crashed during a leadership transfer.",
    CommandRefusedInTransfer "A command was refused because of a leadership transfer.",
    CommandBusy "A command was refused because too many bytes were not committed.",
    CommandReplaced "A client was told that its command was replaced and will never be applied.",
    CommandUnknown "A client gave up without knowing the fate of its command.",
    SwapFailed "A swap found another value.",
    ReadAtLeader "A leader answered a read of its own.",
    ReadAtFollower "A follower answered a read.",
    ReadAtOnce "A read was answered without asking other members.",
    ReadLeaderChanged "A read failed because the leader changed.",
    ReadTimedOut "A read failed because the leader did not answer.",
    ReadWaitedForApply "A read waited until its index was applied.",
    SnapshotMade "A service created a snapshot.",
    LogTrimmed "A log was trimmed.",
    SnapshotRequested "A leader requested a snapshot for another member.",
    SnapshotFailed "A snapshot for another member failed.",
    SnapshotInstalled "A member installed a snapshot.",
    SnapshotInstalledInJoint "A member installed a snapshot with a joint configuration.",
    SnapshotReplacedEntries "A snapshot replaced entries that were never committed.",
    SnapshotNotNeeded "A snapshot arrived that contained nothing new.",
    SnapshotRepeated "A snapshot was sent again to the same member.",
    JointEntered "A joint configuration came into force.",
    JointLeft "A joint configuration was left.",
    JointLeftByOther "A joint configuration was left by another leader than the one that began it.",
    LeaderCrashedInJoint "A leader crashed in a joint configuration.",
    ConfigurationReplaced "A configuration was replaced together with a part of the log.",
    LearnerAdded "A learner was added.",
    LearnerPromoted "A learner became a voter.",
    VoterDemoted "A voter became a learner.",
    LeaderRemoved "A leader committed its own removal.",
    RemovedCampaigned "A removed member sent a pre-vote request.",
    ChangePending "A change was refused because another one was not committed.",
    ChangeTooYoung "A change was refused because the leader had not committed in its term.",
    VoteLost "A vote that was not durable was lost.",
    EntriesLost "Entries that were not durable were lost.",
    WriteTorn "A crash left a part of a write.",
    WriteKept "A write that was not acknowledged survived a crash.",
    CrashAtEffect "A member crashed between two effects of its core.",
    CrashInRecovery "A member crashed soon after it had started.",
    AllDown "All members were down.",
    RestartedFromSnapshot "A member started from a snapshot.",
    RestartedBehindSnapshot "A member started with a log that begins before its snapshot.",
    RestartedWithoutLog "A member started with a log that does not reach its snapshot.",
    AckSkipped "An acknowledgement of a write was skipped in favour of a later one.",
    AckOfEarlierTerm "A write was acknowledged in a later term than the one in which it was \
                      issued.",
    SingleVoter "A single voter committed something.",
    SevenVoters "Seven voters committed something.",
    QuorumDown "Too many members were down to commit anything.",
    RescueWithOutsiders "A quorum was healed while other members kept their faults.",
}

/// Counts the probes whose conditions are true. Each must be true in some run.
macro_rules! sometimes {
    ($probes:expr, $($probe:ident if $seen:expr),+ $(,)?) => {{
        $(if $seen {
            $probes.hit($crate::probe::Probe::$probe);
        })+
    }};
}

pub(crate) use sometimes;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_never_happened_is_missing() {
        let mut probes = Probes::default();
        assert_eq!(probes.missing().count(), Probe::ALL.len());
        probes.hit(Probe::SplitVote);
        let mut sum = Probes::default();
        sum.add(&probes);
        sum.add(&probes);
        assert_eq!(sum.count(Probe::SplitVote), 2);
        assert!(sum.missing().all(|probe| probe != Probe::SplitVote));
        assert_eq!(sum.missing().count(), Probe::ALL.len() - 1);
    }
}
