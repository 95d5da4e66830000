//! The response to a transaction. It contains the responses to its operations, which may be
//! transactions too.

use mvcc::Version;
use store::{DeletedRange, OperationResponse, TxnResponse};

use super::super::header::Header;
use super::super::wire;
use super::{KeyForm, Parts, RangeAnswer, RangeFields, fields_len};

const RESPONSES: u8 = wire::length_tag(3);

/// The revision during a transaction. It increases by one at the first write.
#[derive(Clone, Copy)]
struct Moment {
    revision: u64,
    will_change: bool,
}

impl Moment {
    /// Returns the state at the beginning of a transaction that ended at `revision`.
    fn before(revision: u64, response: &TxnResponse) -> Moment {
        let will_change = has_written(response);
        let before = if will_change { revision.saturating_sub(1) } else { revision };
        Moment { revision: before, will_change }
    }

    /// Moves past an operation, and returns the header of its response.
    fn pass(&mut self, operation: &OperationResponse) -> Header {
        let writes = match operation {
            OperationResponse::Range(_) => false,
            OperationResponse::Put(_) => true,
            OperationResponse::DeleteRange(answer) => answer.deleted > 0,
            // The inner operations are passed one by one, and the header of the inner response is
            // empty.
            OperationResponse::Txn(_) => return Header::default(),
        };
        if writes && self.will_change {
            self.will_change = false;
            self.revision += 1;
        }
        Header::inside(self.revision)
    }
}

fn has_written(response: &TxnResponse) -> bool {
    response.responses.iter().any(|operation| match operation {
        OperationResponse::Range(_) => false,
        OperationResponse::Put(_) => true,
        OperationResponse::DeleteRange(answer) => answer.deleted > 0,
        OperationResponse::Txn(inner) => has_written(inner),
    })
}

/// Returns the response to a transaction. `header` has the revision after the transaction.
#[must_use]
pub fn txn_answer(header: Header, response: TxnResponse) -> Parts {
    let before = Moment::before(header.revision, &response);
    let (mut measured, mut written) = (before, before);
    let mut lens = Vec::new();
    measure(header, &response, &mut measured, &mut lens);
    let mut parts = Parts::new();
    // The first length is that of the whole response, which is not a field.
    parts.txn(header, response, &mut written, &mut lens.into_iter().skip(1));
    parts
}

/// Appends the lengths of all messages with a variable length. Each message comes before those that
/// it contains.
fn measure(
    header: Header,
    response: &TxnResponse,
    moment: &mut Moment,
    lens: &mut Vec<usize>,
) -> usize {
    let at = lens.len();
    lens.push(0);
    let mut len = header.field_len() + wire::number_len(u64::from(response.succeeded));
    for operation in &response.responses {
        let header = moment.pass(operation);
        let inner = match operation {
            OperationResponse::Txn(inner) => measure(header, inner, moment, lens),
            OperationResponse::Range(answer) => {
                let inner = fields(header, answer).encoded_len();
                lens.push(inner);
                inner
            }
            OperationResponse::Put(previous) => put_len(header, previous.as_ref()),
            OperationResponse::DeleteRange(answer) => {
                let inner = delete_range_len(header, answer);
                lens.push(inner);
                inner
            }
        };
        len += wire::field_len(wire::field_len(inner));
    }
    lens[at] = len;
    len
}

fn put_len(header: Header, previous: Option<&Version>) -> usize {
    header.field_len() + fields_len(KeyForm::Whole, previous)
}

fn delete_range_len(header: Header, answer: &DeletedRange) -> usize {
    let deleted = wire::number_len(answer.deleted.cast_unsigned());
    header.field_len() + deleted + fields_len(KeyForm::Whole, &answer.previous)
}

impl Parts {
    fn txn(
        &mut self,
        header: Header,
        response: TxnResponse,
        moment: &mut Moment,
        lens: &mut impl Iterator<Item = usize>,
    ) {
        header.encode_field(&mut self.frame);
        wire::put_flag(&mut self.frame, wire::number_tag(2), response.succeeded);
        for operation in response.responses {
            let header = moment.pass(&operation);
            let mut measured = || lens.next().expect("every length was measured");
            match operation {
                OperationResponse::Range(answer) => {
                    self.operation(1, measured());
                    self.range(range_answer(header, answer));
                }
                OperationResponse::Put(previous) => {
                    self.operation(2, put_len(header, previous.as_ref()));
                    self.put(header, previous);
                }
                OperationResponse::DeleteRange(answer) => {
                    self.operation(3, measured());
                    let deleted = answer.deleted.cast_unsigned();
                    self.delete_range(header, deleted, answer.previous);
                }
                OperationResponse::Txn(inner) => {
                    self.operation(4, measured());
                    self.txn(header, inner, moment, lens);
                }
            }
        }
    }

    /// Appends the heads of an operation's response: that of the list element, and that of the
    /// response.
    fn operation(&mut self, field: u8, len: usize) {
        wire::put_field(&mut self.frame, RESPONSES, wire::field_len(len));
        wire::put_field(&mut self.frame, wire::length_tag(field), len);
    }
}

fn fields(header: Header, answer: &store::RangeAnswer) -> RangeFields<'_> {
    RangeFields {
        header: Some(header),
        versions: &answer.versions,
        form: KeyForm::of(answer.keys_only, answer.target),
        more: answer.more,
        count: answer.count.cast_unsigned(),
    }
}

fn range_answer(header: Header, answer: store::RangeAnswer) -> RangeAnswer {
    RangeAnswer {
        header: Some(header),
        form: KeyForm::of(answer.keys_only, answer.target),
        more: answer.more,
        count: answer.count.cast_unsigned(),
        versions: answer.versions,
    }
}
