//! The format `fields`: one `"Name" : value` on each line.

use std::fmt::Display;

use etcd_api::etcdserverpb::ResponseHeader;
use etcd_api::mvccpb::KeyValue;

use crate::quoting::quoted;

/// Lines in this format.
pub(crate) struct Fields {
    pub(super) text: String,
    is_hex: bool,
}

impl Fields {
    pub(super) fn new(is_hex: bool) -> Fields {
        Fields { text: String::new(), is_hex }
    }

    pub(crate) fn value(mut self, name: &str, value: impl Display) -> Fields {
        self.text += &format!("\"{name}\" : {value}\n");
        self
    }

    pub(crate) fn text(self, name: &str, bytes: impl AsRef<[u8]>) -> Fields {
        self.value(name, quoted(bytes))
    }

    /// Adds a line for each text.
    pub(crate) fn texts(self, name: &str, all: &[impl AsRef<[u8]>]) -> Fields {
        all.iter().fold(self, |fields, bytes| fields.text(name, bytes))
    }

    /// Adds one line with all names.
    pub(crate) fn names(mut self, name: &str, all: &[String]) -> Fields {
        let all = String::from_iter(all.iter().map(|one| format!(" {}", quoted(one))));
        self.text += &format!("\"{name}\" :{all}\n");
        self
    }

    /// Adds the ID of a member or a cluster.
    pub(crate) fn id(self, name: &str, id: u64) -> Fields {
        if self.is_hex { self.value(name, format!("{id:x}")) } else { self.value(name, id) }
    }

    pub(crate) fn lease(self, name: &str, id: i64) -> Fields {
        if self.is_hex { self.value(name, lease_id(id)) } else { self.value(name, id) }
    }

    /// Ends an item of a list with an empty line.
    pub(crate) fn end(mut self) -> Fields {
        self.text.push('\n');
        self
    }

    pub(crate) fn header(self, header: Option<ResponseHeader>) -> Fields {
        let header = header.unwrap_or_default();
        let mut fields = self.id("ClusterID", header.cluster_id).id("MemberID", header.member_id);
        if header.revision > 0 {
            fields = fields.value("Revision", header.revision);
        }
        fields.value("RaftTerm", header.raft_term)
    }

    /// Adds keys. The names of their fields begin with `prefix`.
    pub(crate) fn pairs<'k>(
        self,
        prefix: &str,
        pairs: impl IntoIterator<Item = &'k KeyValue>,
    ) -> Fields {
        pairs.into_iter().fold(self, |fields, pair| {
            fields
                .text(&format!("{prefix}Key"), &pair.key)
                .value(&format!("{prefix}CreateRevision"), pair.create_revision)
                .value(&format!("{prefix}ModRevision"), pair.mod_revision)
                .value(&format!("{prefix}Version"), pair.version)
                .text(&format!("{prefix}Value"), &pair.value)
                .lease(&format!("{prefix}Lease"), pair.lease)
        })
    }
}

/// Returns the ID of a lease in the form that commands take.
pub(crate) fn lease_id(id: i64) -> String {
    if id < 0 { format!("-{:015x}", id.unsigned_abs()) } else { format!("{id:016x}") }
}
