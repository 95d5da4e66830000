//! Messages and services of etcd's v3 API, generated from `proto/` at the top of the workspace.
//!
//! Messages are prost's, and clients are tonic's, for any transport. Servers differ from what tonic
//! generates, which is why this crate has code of its own:
//!
//! ```text
//!   proto/*.proto ─► protox ─► prost: messages
//!                                ├──► tonic: clients    (messages in, messages out)
//!                                └──► tonic: servers    (messages in, Encoded or messages out)
//!                                                            │
//!                                            Codec ◄─────────┘  small buffers, no second copy
//! ```
//!
//! - The methods of `KV` and `Watch` return [`Encoded`]: any value that can encode itself as the
//!   message. The store keeps every version of a key in encoded form, so a response is assembled by
//!   copying these bytes directly into the connection's buffer.
//! - `Txn` receives its request [`Undecoded`], because transactions may be nested deeper than prost
//!   can decode.
//! - [`Codec`] starts with buffers of 512 bytes, where tonic starts with 8 KiB per direction and
//!   call. This saves most of the memory of idle watches.
//!
//! [`Refusal`] lists the errors that clients receive, with etcd's codes and texts.
//!
//! # Decisions
//!
//! - **Our own definitions, one file per service.** Package, names and numbers must match etcd's;
//!   `tests/numbers.rs` compares them with a list.
//! - **No installed `protoc`.** protox compiles the definitions, in Rust.
//!
//! # Not implemented
//!
//! - *The annotations for the JSON gateway.* The server has a table of its paths.
//! - *The messages of etcd's own log.* Holdfast's log has a different format.
//!
//! References: etcd's `api/etcdserverpb/rpc.proto` and `api/mvccpb/kv.proto` at 3.7 for names and
//! numbers; the gRPC health checking protocol.

mod codec;
mod comparison;
mod encoded;
pub mod member_name;
mod refusal;
mod storage;

pub use codec::{Codec, Undecoded, decode, malformed};
pub use encoded::{Encode, Encoded};
pub use refusal::{Refusal, unknown};
pub use storage::DISK_FULL;
pub use versions::texts::DAMAGE_MARKER;

/// Metadata key of `MemberAdd` requests: adds a learner without checking that enough members are
/// healthy. The operator sets it, because it checks the health of all members itself.
pub const SKIP_HEALTH_CHECK: &str = "holdfast-skip-health-check";

/// All definitions of `proto/`, as an encoded `FileDescriptorSet`. The JSON gateway translates by
/// them.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors"));

/// Declares a module with the code that the build generates for a package of `proto/`.
macro_rules! generated {
    ($(#[doc = $doc:literal] $module:ident = $package:literal;)+) => {
        $(
            #[doc = $doc]
            #[allow(
                missing_docs,
                unreachable_pub,
                clippy::all,
                clippy::restriction,
                clippy::pedantic,
                reason = "generated: fields are documented in proto/, the rest is tonic's"
            )]
            pub mod $module {
                include!(concat!(env!("OUT_DIR"), "/", $package, ".rs"));
            }
        )+
    };
}

generated! {
    /// Users, roles and permissions.
    authpb = "authpb";
    /// Keys and events.
    mvccpb = "mvccpb";
    /// etcd's services.
    etcdserverpb = "etcdserverpb";
    /// The gRPC health checking protocol.
    health = "grpc.health.v1";
    /// Services that etcd does not have.
    holdfast = "holdfast.v1";
    /// etcd's locks.
    v3lockpb = "v3lockpb";
    /// etcd's elections.
    v3electionpb = "v3electionpb";
}
