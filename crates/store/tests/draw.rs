//! Random commands: mostly like those that clients send, and some that a server would have refused.

use bytes::Bytes;
use fastrand::Rng;
use store::{
    AlarmAction, AlarmKind, AuthChange, Caller, Command, Compare, CompareResult, CompareWith,
    DeleteRange, MemberAttributes, MembershipContext, Operation, Order, Permission, PermissionKind,
    Put, Range, RequestId, Target, Txn,
};

const KEYS: [&str; 12] =
    ["a", "a\0", "ab", "abcdefghi", "b", "c", "d", "e/1", "e/2", "f", "z", "\0"];
const ENDS: [&str; 6] = ["", "", "\0", "b", "e/3", "zz"];
const VALUES: [&str; 5] = ["", "1", "2", "10", "a longer value"];
const URLS: [&str; 4] = ["http://m1:2380", "http://m2:2380", "http://m3:2380", "http://m4:2380"];
const LEASES: [i64; 6] = [1, 2, 3, i64::MAX, i64::MIN, -7];

/// Draws random values, with revisions near the given one.
pub(crate) struct Draw<'d> {
    pub(crate) rng: &'d mut Rng,
    pub(crate) revision: i64,
}

impl Draw<'_> {
    fn key(&mut self) -> Bytes {
        Bytes::from_static(self.rng.choice(KEYS).unwrap().as_bytes())
    }

    fn end(&mut self) -> Bytes {
        Bytes::from_static(self.rng.choice(ENDS).unwrap().as_bytes())
    }

    fn value(&mut self) -> Bytes {
        Bytes::from_static(self.rng.choice(VALUES).unwrap().as_bytes())
    }

    fn url(&mut self) -> String {
        self.rng.choice(URLS).unwrap().to_owned()
    }

    fn flag(&mut self) -> bool {
        self.rng.u64(..5) == 0
    }

    /// Returns a small number, usually 0.
    fn small(&mut self) -> i64 {
        if self.rng.u64(..4) == 0 {
            self.rng.choice([1, 2, 3, 7, -1, -2, i64::MAX]).unwrap()
        } else {
            0
        }
    }

    /// Returns a revision near the current one, usually one that can be read.
    pub(crate) fn near(&mut self) -> i64 {
        self.revision + 1 - i64::try_from(self.rng.u64(..10)).unwrap()
    }

    fn near_or_zero(&mut self) -> i64 {
        if self.rng.u64(..6) == 0 { self.near() } else { 0 }
    }

    pub(crate) fn put(&mut self) -> Put {
        let ignore_value = self.rng.u64(..12) == 0;
        let ignore_lease = self.rng.u64(..12) == 0;
        let lease = if self.rng.u64(..3) == 0 { self.rng.choice(LEASES).unwrap() } else { 0 };
        Put {
            key: if self.rng.u64(..100) == 0 { Bytes::new() } else { self.key() },
            value: if ignore_value { Bytes::new() } else { self.value() },
            lease: if ignore_lease { 0 } else { lease },
            previous: self.flag(),
            ignore_value,
            ignore_lease,
        }
    }

    pub(crate) fn delete_range(&mut self) -> DeleteRange {
        let range_end = if self.rng.u64(..3) == 0 { self.end() } else { Bytes::new() };
        DeleteRange { key: self.key(), range_end, previous: self.flag() }
    }

    pub(crate) fn range(&mut self) -> Range {
        let rng = &mut *self.rng;
        let orders = [Order::None, Order::None, Order::Ascending, Order::Descending];
        let targets = [Target::Version, Target::CreateRevision, Target::ModRevision, Target::Value];
        let order = rng.choice(orders).unwrap();
        let target = if rng.bool() { Target::Key } else { rng.choice(targets).unwrap() };
        Range {
            key: self.key(),
            range_end: self.end(),
            limit: self.small(),
            revision: if self.rng.u64(..3) == 0 { self.near() } else { 0 },
            order,
            target,
            keys_only: self.flag(),
            count_only: self.flag(),
            mod_revision_min: self.near_or_zero(),
            mod_revision_max: self.near_or_zero(),
            create_revision_min: self.near_or_zero(),
            create_revision_max: self.near_or_zero(),
        }
    }

    fn compare(&mut self) -> Compare {
        use CompareResult::{Equal, Greater, Less, NotEqual};
        let with = match self.rng.u64(..5) {
            0 => CompareWith::Version(self.small()),
            1 => CompareWith::CreateRevision(self.near_or_zero()),
            2 => CompareWith::ModRevision(self.near_or_zero()),
            3 => CompareWith::Value(self.value()),
            _ => CompareWith::Lease(self.rng.choice(LEASES).unwrap()),
        };
        let range_end = if self.rng.u64(..4) == 0 { self.end() } else { Bytes::new() };
        let result = self.rng.choice([Equal, Greater, Less, NotEqual]).unwrap();
        Compare { key: self.key(), range_end, result, with }
    }

    pub(crate) fn read_txn(&mut self, depth: u32) -> Txn {
        self.txn_of(depth, &mut |draw, depth| {
            if depth > 0 && draw.rng.u64(..4) == 0 {
                Operation::Txn(draw.read_txn(depth - 1))
            } else {
                Operation::Range(draw.range())
            }
        })
    }

    pub(crate) fn txn(&mut self, depth: u32) -> Txn {
        self.txn_of(depth, &mut |draw, depth| match draw.rng.u64(..8) {
            0 | 1 => Operation::Range(draw.range()),
            2..=4 => Operation::Put(draw.put()),
            5 if depth > 0 => Operation::Txn(draw.txn(depth - 1)),
            _ => Operation::DeleteRange(draw.delete_range()),
        })
    }

    fn txn_of(
        &mut self,
        depth: u32,
        operation: &mut dyn FnMut(&mut Self, u32) -> Operation,
    ) -> Txn {
        let compare = (0..self.rng.u64(..3)).map(|_| self.compare()).collect();
        let success = (0..self.rng.u64(..4)).map(|_| operation(self, depth)).collect();
        let failure = (0..self.rng.u64(..3)).map(|_| operation(self, depth)).collect();
        Txn { compare, success, failure }
    }

    fn alarm(&mut self) -> Command {
        use AlarmKind::{Corrupt, NoSpace, None};
        // Most alarms are cleared soon, because they refuse most other commands.
        let action =
            if self.rng.u64(..8) == 0 { AlarmAction::Activate } else { AlarmAction::Deactivate };
        Command::Alarm {
            action,
            member: self.rng.u64(..4),
            kind: self.rng.choice([NoSpace, Corrupt, None]).unwrap(),
        }
    }

    /// Returns a random command of any kind.
    pub(crate) fn command(&mut self) -> Command {
        match self.rng.u64(..100) {
            0..30 => Command::Put(self.put()),
            30..40 => Command::DeleteRange(self.delete_range()),
            40..70 => Command::Txn(self.txn(3)),
            70..73 => Command::Compact { revision: self.near() - 4 },
            73..80 => Command::LeaseGrant {
                id: if self.rng.u64(..20) == 0 { 0 } else { self.rng.choice(LEASES).unwrap() },
                ttl: self.rng.choice([2, 60, 9_000_000_000, 9_000_000_001]).unwrap(),
            },
            80..83 => Command::LeaseRevoke { id: self.rng.choice(LEASES).unwrap() },
            83..84 => {
                let ids =
                    (0..self.rng.u64(..3)).map(|_| self.rng.choice(LEASES).unwrap()).collect();
                Command::LeaseExpire { ids }
            }
            84..86 => {
                let count = self.rng.u64(..3);
                let remaining =
                    (0..count).map(|_| (self.rng.choice(LEASES).unwrap(), self.small()));
                Command::LeaseCheckpoint { remaining: remaining.collect() }
            }
            86..92 => self.alarm(),
            92..94 => Command::Publish {
                member: self.rng.u64(..6),
                name: self.rng.choice(["one", "two", "drei ä"]).unwrap().to_owned(),
                client_urls: vec![self.url()],
            },
            94..96 => Command::MemberUpdate {
                member: self.rng.u64(..6),
                peer_urls: vec![self.url(), self.url()],
            },
            96 => Command::ClusterVersion { version: "3.7.0".to_owned() },
            97 => Command::Downgrade { target: Some("3.6.0".to_owned()) },
            98 => Command::Downgrade { target: None },
            _ => Command::Nothing,
        }
    }

    /// Returns a random command of any kind, perhaps about users or by a user. Authentication stays
    /// off.
    pub(crate) fn command_of_client(&mut self) -> Command {
        let name = |draw: &mut Self| draw.rng.choice(["", "root", "ä"]).unwrap().to_owned();
        match self.rng.u64(..10) {
            0 => {
                let revision = self.rng.u64(..5);
                let caller = Caller::User { name: name(self).into(), revision };
                Command::By(caller, Box::new(self.command()))
            }
            1 => Command::Auth(match self.rng.u64(..8) {
                0 => AuthChange::UserAdd { name: name(self), password_hash: Some(name(self)) },
                1 => AuthChange::UserChangePassword { name: name(self), password_hash: name(self) },
                2 => AuthChange::UserGrantRole { user: name(self), role: name(self) },
                3 => AuthChange::UserDelete { name: name(self) },
                4 => AuthChange::RoleAdd { name: name(self) },
                5 => AuthChange::RoleDelete { name: name(self) },
                6 => {
                    let DeleteRange { key, range_end, .. } = self.delete_range();
                    let kind = PermissionKind::ReadWrite;
                    let permission = Some(Permission { kind, key, range_end });
                    AuthChange::RoleGrantPermission { role: name(self), permission }
                }
                _ => {
                    let DeleteRange { key, range_end, .. } = self.delete_range();
                    AuthChange::RoleRevokePermission { role: name(self), key, range_end }
                }
            }),
            _ => self.command(),
        }
    }

    pub(crate) fn membership(&mut self) -> MembershipContext {
        let member = self.rng.u64(..6);
        match self.rng.u64(..10) {
            0 => MembershipContext::Removed { member },
            1 => MembershipContext::Promoted { member },
            _ => MembershipContext::Added {
                member,
                attributes: MemberAttributes {
                    name: String::new(),
                    peer_urls: vec![self.url()],
                    client_urls: Vec::new(),
                    becomes_voter: self.rng.u64(..2) == 0,
                },
            },
        }
    }

    pub(crate) fn id(&mut self) -> RequestId {
        RequestId { origin: self.rng.u64(..u64::MAX), sequence: self.rng.u64(..1 << 40) }
    }
}
