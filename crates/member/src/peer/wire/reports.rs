//! Encoding of what members tell each other regularly: reports, and the results of checks.

use mvcc::Revision;
use raft::{Index, MemberId, Term};
use replica::{CheckResult, CheckResults, Mark, Report, Service, Span, Testimony};

use super::{id, put_id, unknown};
use crate::peer::bytes::{Reader, WireError, put_list, put_u8, put_u64};

pub(super) fn put_report(out: &mut Vec<u8>, report: &Report) {
    let Report { term, last, kept, voters, is_behind, mark, testimony } = report;
    put_u8(out, if testimony.is_some() { 13 } else { 8 });
    put_u64(out, term.0);
    put_id(out, *last);
    put_id(out, *kept);
    put_list(out, voters.iter(), |out, voter| put_u64(out, voter.0));
    put_u8(out, u8::from(*is_behind));
    put_u64(out, mark.term.0);
    put_u64(out, mark.accepted.0);
    put_id(out, mark.kept);
    let Some(Testimony { spans, committed, term, revision, voters, service, pinned_bytes }) =
        testimony
    else {
        return;
    };
    put_list(out, spans.iter(), |out, span| span.numbers().iter().for_each(|it| put_u64(out, *it)));
    put_u64(out, committed.0);
    put_u64(out, term.0);
    put_u64(out, revision.0);
    put_list(out, voters.iter(), |out, voter| put_u64(out, voter.0));
    let service = match service {
        Service::Waiting => 0,
        Service::Serving => 1,
        Service::Stopped => 2,
    };
    put_u8(out, service);
    put_u64(out, *pinned_bytes);
}

pub(super) fn report_with_testimony(from: &mut Reader) -> Result<Report, WireError> {
    let report = report(from)?;
    let span = |from: &mut Reader| {
        Ok(Span::of_numbers([from.u64()?, from.u64()?, from.u64()?, from.u64()?, from.u64()?]))
    };
    let testimony = Testimony {
        spans: from.list(span)?,
        committed: Index(from.u64()?),
        term: Term(from.u64()?),
        revision: Revision(from.u64()?),
        voters: from.list(|from| from.u64().map(MemberId))?,
        service: match from.u8()? {
            0 => Service::Waiting,
            1 => Service::Serving,
            2 => Service::Stopped,
            found => return Err(unknown("the state of a member", found)),
        },
        pinned_bytes: from.u64()?,
    };
    Ok(Report { testimony: Some(testimony), ..report })
}

pub(super) fn report(from: &mut Reader) -> Result<Report, WireError> {
    Ok(Report {
        term: Term(from.u64()?),
        last: id(from)?,
        kept: id(from)?,
        voters: from.list(|from| from.u64().map(MemberId))?,
        is_behind: from.u8()? != 0,
        mark: Mark { term: Term(from.u64()?), accepted: Index(from.u64()?), kept: id(from)? },
        testimony: None,
    })
}

pub(super) fn put_check_results(out: &mut Vec<u8>, results: &CheckResults) {
    let CheckResults { quick, full, wants_full, diverged_at } = results;
    put_u8(out, 12);
    for results in [quick, full] {
        put_list(
            out,
            results.iter(),
            |out, CheckResult { at, version, revision, hashes, is_copy }| {
                put_id(out, *at);
                put_u8(out, *version);
                put_u64(out, revision.0);
                put_list(out, hashes.iter(), |out, hash| put_u64(out, *hash));
                put_u8(out, u8::from(*is_copy));
            },
        );
    }
    put_u8(out, u8::from(*wants_full));
    put_u64(out, diverged_at.0);
}

pub(super) fn check_results(from: &mut Reader) -> Result<CheckResults, WireError> {
    let result = |from: &mut Reader| {
        let (at, version, revision) = (id(from)?, from.u8()?, Revision(from.u64()?));
        Ok(CheckResult {
            at,
            version,
            revision,
            hashes: from.list(Reader::u64)?,
            is_copy: from.u8()? != 0,
        })
    };
    let (quick, full) = (from.list(result)?, from.list(result)?);
    Ok(CheckResults { quick, full, wants_full: from.u8()? != 0, diverged_at: Index(from.u64()?) })
}
