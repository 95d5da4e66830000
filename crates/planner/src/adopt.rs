//! Moves the clients of an etcd StatefulSet, the source, to a RaftCluster, the copy.
//!
//! ```text
//!   plugin     Create ─► Ask ─► Mark ─► HandOver                                      Finish
//!   operator                               └─► Redirect ─► promote ─► Stop ─► KeepNames ─┘
//! ```
//!
//! - [`objects`] reads the source's objects as a [`State`], and builds their patches.
//! - [`command`] decides the steps of `kubectl raft adopt`, which has the user's rights.
//! - [`upkeep`] decides the steps of the operator, which also repairs what a chart puts back.
//!
//! The model in `tests/adoption.rs` checks these rules:
//!
//! - The operator changes only objects that the user has marked.
//! - The source stops only after the promotion, and only with proof that it took no writes since,
//!   or with the user's consent.
//! - Services return to the source only after the copy confirms that no promotion can complete.
//! - The copy keeps `spec.follow` until the source has no pod: it mirrors the leases renewed there.
//! - A copy that cannot forward writes gets the Services after its promotion. New connections would
//!   otherwise wait for the checks of the promotion, which read the whole store.

pub mod command;
pub mod objects;
pub mod upkeep;

/// Whether the operator may change an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Mark {
    /// It has the label.
    Present,
    /// The user has removed the label, or given the object to another cluster.
    Removed,
    /// It never had the label: it may have been created again.
    Absent,
}

/// Where a Service leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Route {
    /// Whether the operator may change it.
    pub mark: Mark,
    /// Whether it is set up to lead to the copy alone.
    pub is_redirected: bool,
    /// Whether its endpoints agree with that.
    pub is_settled: bool,
}

/// The state of the source's pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SourceState {
    /// The StatefulSet wants a pod, or one runs without it.
    Running,
    /// It is scaled to 0, and a pod is not deleted yet.
    ScaledDown,
    /// All pods are deleted, and some still exist.
    Stopping,
    /// No pod is left.
    Stopped,
}

/// What the objects of the source say.
#[derive(Clone, Debug)]
pub struct State {
    /// The Services for clients that exist.
    pub routes: Vec<Route>,
    /// The headless Service, if it exists.
    pub names: Option<Route>,
    /// Whether a Service is gone.
    pub lacks_service: bool,
    /// The mark of the StatefulSet, if that exists.
    pub set: Option<Mark>,
    /// The state of its pods.
    pub source: SourceState,
    /// Whether a pod has an IP address. Without one, no client can have reached it.
    pub has_address: bool,
    /// Whether all pods exist that the StatefulSet wants.
    pub has_all_pods: bool,
    /// Whether the user has agreed to stop these very pods.
    pub has_consent: bool,
}

impl State {
    fn all_routes(&self) -> impl Iterator<Item = &Route> {
        self.routes.iter().chain(&self.names)
    }

    fn marks(&self) -> impl Iterator<Item = Mark> {
        self.all_routes().map(|route| route.mark).chain(self.set)
    }

    /// Returns whether the operator may change all objects.
    #[must_use]
    pub fn is_marked(&self) -> bool {
        self.marks().all(|mark| mark == Mark::Present)
    }

    /// Returns whether the user has released all objects. Their deletion may be a chart's doing.
    pub(crate) fn is_given_up(&self) -> bool {
        self.marks().next().is_some() && self.marks().all(|mark| mark == Mark::Removed)
    }

    /// Returns whether no name leads to the source.
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.all_routes().all(|route| route.is_redirected)
    }

    fn is_settled(&self) -> bool {
        self.routes.iter().all(|route| route.is_settled)
    }
}
