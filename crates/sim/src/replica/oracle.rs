//! The oracles for whole members. They observe what members publish, send and answer.
//!
//! | oracle | checks that |
//! | --- | --- |
//! | [`history`] | all members show the same changes, in order, without gaps, each command once |
//! | [`ledger`] | members have the same state at the same index, and a term has one leader |
//! | [`promises`] | data that a member reported as durable survives every crash |
//! | [`leases`] | no lease expires early, and no expired lease is renewed |
//! | linearizability | the results that clients saw are linearizable |
//! | answers | refused operations were not executed, and no request is answered twice |
//! | fault | no member stops without a reason, or reports damage that does not exist |
//! | rollbacks | a member notices a rollback of which a peer has [`proofs`], and no other |
//! | clones | a clone takes no part, and takes no writes if another member answers |
//! | comparison | a member that differs stops serving, and no other does |
//! | liveness | a healed quorum makes progress in time, and catches up |

pub(crate) mod history;
pub(crate) mod leases;
pub(crate) mod ledger;
pub(crate) mod promises;
pub(crate) mod proofs;
