//! Describes what a command has written, such as `put "a", delete "b".."c" (3)`.

use store::{Operation, OperationResponse, Response, Txn, TxnResponse};

use super::{Entry, TEXT_BYTES_MAX};

/// Length of the operations in one line, in bytes, unless a single operation is longer.
///
/// journald splits lines at 48 KiB (`LineMax`), and the pieces are not JSON. Escapes can double
/// the length of the operations, and make the user, the key and the range end 7 KiB long each.
const LINE_BYTES: usize = 8 << 10;

/// The operations of a transaction, and the number of deleted keys.
#[derive(Debug, Default)]
pub(super) struct Writes {
    /// The operations that are not logged yet.
    text: String,
    /// `None` if there was no deletion.
    pub(super) deleted: Option<i64>,
}

/// Returns a key in quotes, so that it cannot pass for further operations.
fn quoted(key: &[u8]) -> String {
    let chunks = key[..key.len().min(TEXT_BYTES_MAX)].utf8_chunks();
    let escaped =
        chunks.map(|it| format!("{}{}", it.valid().escape_debug(), it.invalid().escape_ascii()));
    format!(
        "\"{}\"{}",
        String::from_iter(escaped),
        if TEXT_BYTES_MAX < key.len() { "…" } else { "" }
    )
}

fn range(key: &[u8], end: &[u8]) -> String {
    if end.is_empty() { quoted(key) } else { format!("{}..{}", quoted(key), quoted(end)) }
}

impl Writes {
    /// Lists both branches of a transaction that only reads, was refused, or has no answer.
    pub(super) fn requested(txn: &Txn, entry: &Entry) -> Writes {
        let mut writes = Writes::default();
        writes.add(txn, None, entry);
        writes
    }

    /// Lists what was executed.
    pub(super) fn executed(txn: Option<&Txn>, response: &Response, entry: &Entry) -> Writes {
        let mut writes = Writes::default();
        if let (Some(txn), Response::Txn(response)) = (txn, response) {
            writes.add(txn, Some(response), entry);
        } else if let Response::DeleteRange(range) = response {
            writes.deleted = Some(range.deleted);
        }
        writes
    }

    fn add(&mut self, txn: &Txn, response: Option<&TxnResponse>, entry: &Entry) {
        let branches = [(true, &txn.success), (false, &txn.failure)].into_iter();
        let taken = branches.filter(|(holds, _)| response.is_none_or(|it| it.succeeded == *holds));
        for (at, operation) in taken.flat_map(|(_, branch)| branch).enumerate() {
            match (operation, response.and_then(|response| response.responses.get(at))) {
                (Operation::Txn(txn), Some(OperationResponse::Txn(it))) => {
                    self.add(txn, Some(it), entry)
                }
                (Operation::Txn(txn), _) => self.add(txn, None, entry),
                (Operation::Put(put), _) => self.push(&format!("put {}", quoted(&put.key)), entry),
                (Operation::Range(get), _) => {
                    self.push(&format!("get {}", range(&get.key, &get.range_end)), entry);
                }
                (Operation::DeleteRange(delete), answer) => {
                    let mut text = format!("delete {}", range(&delete.key, &delete.range_end));
                    if let Some(OperationResponse::DeleteRange(range)) = answer {
                        *self.deleted.get_or_insert(0) += range.deleted;
                        text += &format!(" ({})", range.deleted);
                    }
                    self.push(&text, entry);
                }
            }
        }
    }

    fn push(&mut self, operation: &str, entry: &Entry) {
        if !self.text.is_empty() && LINE_BYTES < self.text.len() + operation.len() {
            entry.log_part(&std::mem::take(&mut self.text));
        }
        self.text.extend([if self.text.is_empty() { "" } else { ", " }, operation]);
    }

    pub(super) fn text(&self) -> Option<&str> {
        (!self.text.is_empty()).then_some(&self.text)
    }
}
