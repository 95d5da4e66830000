//! JSON as etcdctl prints it: fields in their order, bytes in base64, and mostly no empty fields.

use std::fmt::{self, Display};

use base64::prelude::{BASE64_STANDARD, Engine};
use etcd_api::etcdserverpb::ResponseHeader;
use etcd_api::mvccpb::KeyValue;
use serde_json::Value;

/// An object, as the text between its braces.
#[derive(Default)]
pub(crate) struct Object(String);

impl Object {
    /// Begins with the field `header`.
    pub(crate) fn after(header: Option<ResponseHeader>) -> Object {
        Object::default().object("header", header.map(|header| Object::of_header(Some(header))))
    }

    /// Begins with the fields of a header.
    pub(crate) fn of_header(header: Option<ResponseHeader>) -> Object {
        let header = header.unwrap_or_default();
        Object::default()
            .value("cluster_id", header.cluster_id)
            .value("member_id", header.member_id)
            .value("revision", header.revision)
            .value("raft_term", header.raft_term)
    }

    pub(crate) fn of_pair(pair: &KeyValue) -> Object {
        Object::default()
            .value("key", base64(&pair.key))
            .value("create_revision", pair.create_revision)
            .value("mod_revision", pair.mod_revision)
            .value("version", pair.version)
            .value("value", base64(&pair.value))
            .value("lease", pair.lease)
    }

    /// Adds a field whose value is JSON already.
    pub(crate) fn raw(mut self, name: &str, json: impl Display) -> Object {
        let comma = if self.0.is_empty() { "" } else { "," };
        self.0 += &format!("{comma}\"{name}\":{json}");
        self
    }

    /// Adds a field, even if it is empty.
    pub(crate) fn always(self, name: &str, value: impl Into<Value>) -> Object {
        self.raw(name, value.into())
    }

    /// Adds a field, unless it is zero, false or empty.
    pub(crate) fn value(self, name: &str, value: impl Into<Value>) -> Object {
        let json = value.into().to_string();
        if ["0", "false", "\"\"", "[]"].contains(&&*json) { self } else { self.raw(name, json) }
    }

    pub(crate) fn object(self, name: &str, object: Option<Object>) -> Object {
        object.into_iter().fold(self, |all, object| all.raw(name, object))
    }

    /// Adds a list, unless it is empty.
    pub(crate) fn list(self, name: &str, objects: impl IntoIterator<Item = Object>) -> Object {
        match list(objects) {
            json if json == "null" => self,
            json => self.raw(name, json),
        }
    }
}

impl Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.0)
    }
}

pub(crate) fn array(objects: impl IntoIterator<Item = Object>) -> String {
    let all = Vec::from_iter(objects.into_iter().map(|object| object.to_string()));
    format!("[{}]", all.join(","))
}

/// Returns an array, or `null` for an empty one.
pub(crate) fn list(objects: impl IntoIterator<Item = Object>) -> String {
    Some(array(objects)).filter(|json| json != "[]").unwrap_or_else(|| "null".to_owned())
}

pub(crate) fn base64(bytes: impl AsRef<[u8]>) -> String {
    BASE64_STANDARD.encode(bytes)
}
