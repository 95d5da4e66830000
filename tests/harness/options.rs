//! Options of a test cluster.

use std::sync::Arc;

use crate::cgroup::Group;
use crate::programs::Server;

/// Where the data is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    /// On a disk.
    Disk,
    /// In memory, for tests that do not depend on disks.
    Memory,
}

/// Network between the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wires {
    /// Each member has its own loopback address.
    Loopback,
    /// Each member has its own network namespace.
    Namespaces,
    /// Like `Namespaces`, and peers use names.
    Names,
}

/// Options of a cluster.
#[derive(Clone, Debug)]
pub struct Options {
    /// Program to run.
    pub server: Server,
    /// Initial number of members.
    pub members: usize,
    /// Flags for every member, in addition to names, addresses and directories.
    pub flags: Vec<String>,
    /// Environment variables for every member.
    pub variables: Vec<(String, String)>,
    /// Where the data is stored.
    pub storage: Storage,
    /// Network between the members.
    pub wires: Wires,
    /// The control groups of the first members.
    pub groups: Vec<Arc<Group>>,
}

impl Options {
    /// Returns options for `members` members with default settings, on a disk and with loopback
    /// addresses.
    #[must_use]
    pub fn new(server: Server, members: usize) -> Options {
        Options {
            server,
            members,
            groups: Vec::new(),
            flags: Vec::new(),
            variables: Vec::new(),
            storage: Storage::Disk,
            wires: Wires::Loopback,
        }
    }

    /// Adds flags.
    #[must_use]
    pub fn flags(mut self, flags: &[&str]) -> Options {
        self.flags.extend(flags.iter().map(|flag| (*flag).to_owned()));
        self
    }

    /// Stores the data in memory.
    #[must_use]
    pub fn in_memory(mut self) -> Options {
        self.storage = Storage::Memory;
        self
    }

    /// Gives each member a network namespace.
    #[must_use]
    pub fn in_namespaces(mut self) -> Options {
        self.wires = Wires::Namespaces;
        self
    }

    /// Gives each member a network namespace and a name, which all members can resolve at first.
    #[must_use]
    pub fn with_names(mut self) -> Options {
        self.wires = Wires::Names;
        self
    }
}
