//! Words and JSON for keys that differ, and for warnings.

use serde_json::{Value, json};
use settings::escaped;
use undo::{Concern, Kind, Line, Object, Revisions, Sample, Skip};

use crate::output::json::base64;
use crate::quoting::{hex, key_text};

/// Returns a number with its noun, such as `1 key`.
#[must_use]
pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Names revisions in a sentence. Of a long list, it names only the ends.
pub(crate) fn revisions_text(revisions: &Revisions) -> String {
    let list = revisions.to_string();
    match revisions.bounds() {
        Some((first, last)) if list.matches(',').count() > 2 => format!("{first},…,{last}"),
        Some(_) | None => list,
    }
}

/// A function that shows keys.
pub(crate) type KeyForm = fn(&[u8]) -> String;

pub(crate) fn key_form(is_hex: bool) -> KeyForm {
    if is_hex { hex } else { key_text }
}

pub(crate) fn object_text(object: &Object) -> String {
    let state = if object.is_terminating { " (terminating)" } else { "" };
    escaped(&format!("{object}{state}")).into_owned()
}

/// Says what has happened to a key.
pub(crate) fn line_text(line: &Line, form: KeyForm) -> String {
    format!("{}  {}", line.kind.word(), subject_text(line, form))
}

/// Says what a plan does to a key: the opposite of what has happened to it.
pub(super) fn action_text(line: &Line, form: KeyForm) -> String {
    let action = match line.kind {
        Kind::Deleted => "create",
        Kind::Changed => "overwrite",
        Kind::Created => "delete",
    };
    format!("  {action:9}  {}", subject_text(line, form))
}

fn subject_text(line: &Line, form: KeyForm) -> String {
    let mut text = form(&line.key);
    text.extend(line.object.iter().map(|object| format!("  {}", object_text(object))));
    text + match line.skip {
        Some(Skip::Leased) => "  (has a lease, and is never reverted)",
        Some(Skip::LeaseObject) => "  (is never reverted)",
        None => "",
    }
}

/// Adds bytes as text. If they are not UTF-8, the field is named `…Base64` instead.
pub(crate) fn set_bytes(json: &mut Value, name: &str, bytes: &[u8]) {
    match str::from_utf8(bytes) {
        Ok(text) => json[name] = text.into(),
        Err(_) => json[format!("{name}Base64")] = base64(bytes).into(),
    }
}

pub(crate) fn key_json(key: &[u8], object: Option<&Object>) -> Value {
    let mut json = json!({});
    set_bytes(&mut json, "key", key);
    if let Some(Object { group, kind, namespace, name, uid, owners, is_terminating }) = object {
        let owners =
            owners.iter().map(|it| json!({ "kind": it.kind, "name": it.name, "uid": it.uid }));
        json["object"] = json!({
            "group": group, "kind": kind, "namespace": namespace, "name": name, "uid": uid,
            "owners": Vec::from_iter(owners), "terminating": is_terminating,
        });
    }
    json
}

pub(crate) fn line_json(line: &Line) -> Value {
    let mut json = key_json(&line.key, line.object.as_ref());
    json["change"] = line.kind.word().into();
    if line.skip.is_some() {
        json["skipped"] = true.into();
    }
    json
}

pub(super) fn warning(concern: Concern, objects: &Sample<String>) -> String {
    let text = match concern {
        Concern::Terminating => {
            "still terminating, so what returns would be deleted again (to keep its volumes, set \
             their persistentVolumeReclaimPolicy to Retain now)"
        }
        Concern::WasTerminating => {
            "already had a deletionTimestamp, so Kubernetes will finish the deletion unless you \
             choose an earlier moment"
        }
        Concern::Encrypted => "encrypted, so their owners and deletionTimestamps are unknown",
        Concern::NoOwner => {
            "the owner will not exist, so the garbage collector may delete these again unless you \
             revert it too"
        }
        Concern::NoDefinition => {
            "the CustomResourceDefinition will not exist, so these stay hidden until it returns"
        }
        Concern::NoNamespace => "the namespace of these will not exist unless you revert it too",
        Concern::Replaces => "created again under the same name, and replaced by the old object",
        Concern::NameTaken => {
            "created again under the same name, so the old object returns only with `changed` \
             in --only"
        }
        Concern::Claim => "a revert does not bring back the contents of a deleted volume",
        Concern::Service => "the address of a Service may have been given away",
    };
    let more = Some(objects.others()).filter(|it| *it > 0).map(|it| format!(", and {it} more"));
    escaped(&format!("{text}: {}{}", objects.first.join(", "), more.unwrap_or_default())).into()
}
