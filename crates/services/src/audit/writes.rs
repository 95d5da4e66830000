//! Describes what a command has written, such as `put "a", delete "b".."c" (3)`.

use store::{Operation, OperationResponse, Response, Txn, TxnResponse};

use super::TEXT_BYTES_MAX;

/// The operations of a transaction, and the number of deleted keys.
#[derive(Debug, Default)]
pub(super) struct Writes {
    operations: Vec<String>,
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
    pub(super) fn requested(txn: &Txn) -> Writes {
        let mut writes = Writes::default();
        writes.add(txn, None);
        writes
    }

    /// Lists what was executed.
    pub(super) fn executed(txn: Option<&Txn>, response: &Response) -> Writes {
        let mut writes = Writes::default();
        if let (Some(txn), Response::Txn(response)) = (txn, response) {
            writes.add(txn, Some(response));
        } else if let Response::DeleteRange(range) = response {
            writes.deleted = Some(range.deleted);
        }
        writes
    }

    fn add(&mut self, txn: &Txn, response: Option<&TxnResponse>) {
        let branches = [(true, &txn.success), (false, &txn.failure)].into_iter();
        let taken = branches.filter(|(holds, _)| response.is_none_or(|it| it.succeeded == *holds));
        for (at, operation) in taken.flat_map(|(_, branch)| branch).enumerate() {
            match (operation, response.and_then(|response| response.responses.get(at))) {
                (Operation::Txn(txn), Some(OperationResponse::Txn(it))) => self.add(txn, Some(it)),
                (Operation::Txn(txn), _) => self.add(txn, None),
                (Operation::Put(put), _) => {
                    self.operations.push(format!("put {}", quoted(&put.key)))
                }
                (Operation::Range(get), _) => {
                    self.operations.push(format!("get {}", range(&get.key, &get.range_end)));
                }
                (Operation::DeleteRange(delete), answer) => {
                    let mut text = format!("delete {}", range(&delete.key, &delete.range_end));
                    if let Some(OperationResponse::DeleteRange(range)) = answer {
                        *self.deleted.get_or_insert(0) += range.deleted;
                        text += &format!(" ({})", range.deleted);
                    }
                    self.operations.push(text);
                }
            }
        }
    }

    pub(super) fn text(&self) -> Option<String> {
        (!self.operations.is_empty()).then(|| self.operations.join(", "))
    }
}
