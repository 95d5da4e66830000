//! Encoding of what members tell each other about their segments.

use mvcc::{Base, Change, Revision};
use replica::Stock;

use super::bytes::{Reader, WireError, put_bytes, put_list, put_u8, put_u32, put_u64};

pub(super) fn put_revision_and_sub(out: &mut Vec<u8>, change: Change) {
    put_u64(out, change.revision.0);
    put_u32(out, change.sub);
}

pub(super) fn revision_and_sub(from: &mut Reader) -> Result<Change, WireError> {
    Ok(Change { revision: Revision(from.u64()?), sub: from.u32()? })
}

/// Encodes what a member has; `None` if it takes no segments.
pub(super) fn put_stock(out: &mut Vec<u8>, stock: Option<&Stock>) {
    put_u8(out, u8::from(stock.is_some()));
    let Some(Stock { files, base }) = stock else { return };
    put_list(out, files.iter(), |out, checksum| put_u64(out, *checksum));
    put_u8(out, u8::from(base.is_some()));
    let Some(Base { revision, segments, changes }) = base else { return };
    put_u64(out, revision.0);
    put_list(out, segments.iter(), |out, (checksum, dead)| {
        put_u64(out, *checksum);
        put_bytes(out, dead);
    });
    put_bytes(out, changes);
}

pub(super) fn stock(mut from: Reader) -> Result<Option<Stock>, WireError> {
    let base = |from: &mut Reader| {
        let revision = Revision(from.u64()?);
        Ok(Base {
            revision,
            segments: from.list(|from| Ok((from.u64()?, from.bytes()?.to_vec())))?,
            changes: from.bytes()?.to_vec(),
        })
    };
    let mut stock = None;
    if from.u8()? != 0 {
        let files = from.list::<u64>(Reader::u64)?.into_iter().collect();
        stock =
            Some(Stock { files, base: (from.u8()? != 0).then(|| base(&mut from)).transpose()? });
    }
    from.finish()?;
    Ok(stock)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stock_arrives_as_it_was_sent() {
        let segments = vec![(1, vec![3, 0]), (9, vec![0])];
        let base = Base { revision: Revision(7), segments, changes: vec![1, 2, 0] };
        let whole = Stock { files: [1, 9, 12].into(), base: Some(base) };
        for sent in [None, Some(Stock::default()), Some(whole)] {
            let mut out = Vec::new();
            put_stock(&mut out, sent.as_ref());
            stock(Reader::new(out[..out.len() - 1].to_vec().into())).unwrap_err();
            assert_eq!(stock(Reader::new(out.into())).unwrap(), sent);
        }
    }
}
