//! `get`, `put`, `del` and `compact`.

use std::ffi::OsString;
use std::io::{self, IsTerminal, Read};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::range_request::{SortOrder, SortTarget};
use etcd_api::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse,
};

use super::lease::parse_id;
use crate::client::retry::Effect;
use crate::client::{Client, rpc};
use crate::failure::{BAD_ARGUMENTS, BAD_FEATURE, exit, note};
use crate::output::fields::Fields;
use crate::output::json::Object;
use crate::output::{Format, Printer};
use crate::past::Archive;
use crate::quoting::quoted;
use crate::range::{Range, bytes};

/// Time to interrupt the deletion of a range that may be a mistyped list of keys.
const DELETION_DELAY: Duration = Duration::from_secs(2);

/// Whether a read asks the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Consistency {
    #[value(name = "l")]
    Linearizable,
    #[value(name = "s")]
    Serializable,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
#[value(rename_all = "UPPER")]
enum Order {
    Ascend,
    Descend,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
#[value(rename_all = "UPPER")]
enum SortBy {
    Create,
    Key,
    Modify,
    Value,
    Version,
}

#[derive(Args, Debug)]
pub(super) struct Get {
    #[command(flatten)]
    range: Range,
    /// Maximum number of keys to return.
    #[arg(long, value_name = "N")]
    limit: Option<i64>,
    /// Read the keys as of this revision.
    #[arg(long, value_name = "REVISION", visible_alias = "revision")]
    rev: Option<i64>,
    /// Leave out the values.
    #[arg(long, conflicts_with = "count_only")]
    keys_only: bool,
    /// Only count the keys. Needs -w fields or -w json.
    #[arg(long)]
    count_only: bool,
    /// Print only the values.
    #[arg(long)]
    print_value_only: bool,
    /// `l` for a linearizable read; `s` for a serializable one, which needs no leader but may be
    /// stale.
    #[arg(long, default_value = "l", hide_short_help = true)]
    consistency: Consistency,
    /// Sort order.
    #[arg(long, ignore_case = true, hide_short_help = true)]
    order: Option<Order>,
    /// What to sort by.
    #[arg(long, ignore_case = true, value_name = "FIELD", hide_short_help = true)]
    sort_by: Option<SortBy>,
    /// Only keys that were created at this revision or later.
    #[arg(long, value_name = "REVISION", hide_short_help = true)]
    min_create_rev: Option<i64>,
    /// Only keys that were created at this revision or earlier.
    #[arg(long, value_name = "REVISION", hide_short_help = true)]
    max_create_rev: Option<i64>,
    /// Only keys that were last changed at this revision or later.
    #[arg(long, value_name = "REVISION", hide_short_help = true)]
    min_mod_rev: Option<i64>,
    /// Only keys that were last changed at this revision or earlier.
    #[arg(long, value_name = "REVISION", hide_short_help = true)]
    max_mod_rev: Option<i64>,
    /// Receive the keys as a stream of smaller responses.
    #[arg(long, hide_short_help = true)]
    stream: bool,
}

impl Get {
    pub(super) fn request(&self) -> Result<RangeRequest> {
        let (key, range_end) = self.range.ends();
        let positive = |number: Option<i64>| number.unwrap_or(0).max(0);
        for (name, min, max) in [
            ("create", positive(self.min_create_rev), positive(self.max_create_rev)),
            ("mod", positive(self.min_mod_rev), positive(self.max_mod_rev)),
        ] {
            if 0 < max && max < min {
                let text = format!("--min-{name}-rev {min} is above --max-{name}-rev {max}");
                return Err(exit(BAD_FEATURE, text));
            }
        }
        let order = self.order.map_or(SortOrder::None, |order| match order {
            Order::Ascend => SortOrder::Ascend,
            Order::Descend => SortOrder::Descend,
        });
        let target = match self.sort_by {
            None | Some(SortBy::Key) => SortTarget::Key,
            Some(SortBy::Create) => SortTarget::Create,
            Some(SortBy::Modify) => SortTarget::Mod,
            Some(SortBy::Value) => SortTarget::Value,
            Some(SortBy::Version) => SortTarget::Version,
        };
        // Keys come in this order anyway, and streams refuse any sorting.
        let is_natural = (target, order) == (SortTarget::Key, SortOrder::Ascend);
        Ok(RangeRequest {
            key,
            range_end,
            limit: positive(self.limit),
            revision: positive(self.rev),
            sort_order: if is_natural { SortOrder::None } else { order }.into(),
            sort_target: target.into(),
            serializable: self.consistency == Consistency::Serializable,
            keys_only: self.keys_only,
            count_only: self.count_only,
            min_mod_revision: positive(self.min_mod_rev),
            max_mod_revision: positive(self.max_mod_rev),
            min_create_revision: positive(self.min_create_rev),
            max_create_revision: positive(self.max_create_rev),
        })
    }

    pub(super) async fn run(
        self,
        client: &mut Client,
        archive: Option<&dyn Archive>,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        if self.count_only && out.format() == Format::Simple {
            return Err(exit(BAD_ARGUMENTS, "--count-only needs -w fields or -w json"));
        }
        if self.print_value_only && out.format() != Format::Simple {
            return Err(exit(BAD_ARGUMENTS, "--print-value-only needs -w simple"));
        }
        let request = self.request()?;
        let effect = if request.serializable { Effect::Local } else { Effect::Read };
        let send = async |channel, origin| {
            let mut service =
                KvClient::with_origin(channel, origin).max_decoding_message_size(usize::MAX);
            let request = effect.request(request.clone());
            if !self.stream {
                return Ok(service.range(request).await?.into_inner());
            }
            let mut pieces = service.range_stream(request).await?.into_inner();
            let mut all = RangeResponse::default();
            while let Some(piece) = pieces.message().await? {
                let piece = piece.range_response.unwrap_or_default();
                all.kvs.extend(piece.kvs);
                all.header = piece.header.or(all.header);
                (all.more, all.count) = (all.more || piece.more, all.count.max(piece.count));
            }
            Ok(all)
        };
        let found = match archive {
            Some(archive) => {
                let stored = archive.open(self.rev.filter(|rev| *rev > 0), None).await?;
                note(&format!("As of {}.", stored.moment()));
                stored.range(RangeRequest { revision: stored.revision(), ..request.clone() })?
            }
            None => client.call(effect, send).await?,
        };
        match self.print_value_only {
            true => Ok(found.kvs.iter().try_for_each(|pair| out.data(&pair.value))?),
            false => print(&found, out),
        }
    }
}

#[derive(Args, Debug)]
pub(super) struct Put {
    /// The key.
    key: OsString,
    /// The value. Default: standard input. If it begins with a dash, write `--` before it.
    #[arg(conflicts_with = "ignore_value")]
    value: Option<OsString>,
    /// Hexadecimal ID of a lease. The key is deleted when the lease expires.
    #[arg(long, value_name = "ID")]
    lease: Option<String>,
    /// Also print the key as it was before.
    #[arg(long)]
    prev_kv: bool,
    /// Keep the key's value.
    #[arg(long)]
    ignore_value: bool,
    /// Keep the key's lease.
    #[arg(long)]
    ignore_lease: bool,
}

impl Put {
    /// Returns the request. `input` supplies a value that is not an argument.
    pub(super) fn request(&self, input: impl FnOnce() -> Result<Vec<u8>>) -> Result<PutRequest> {
        let lease = self.lease.as_deref().map(parse_id).transpose();
        let lease = lease.map_err(|error| exit(BAD_ARGUMENTS, format!("--lease: {error}")))?;
        let value = match &self.value {
            Some(value) => bytes(value),
            None if self.ignore_value => Default::default(),
            None => match input()? {
                value if value.is_empty() => {
                    let text = "the value is missing: give it after the key (\"\" for an empty \
                                one), or on the standard input";
                    return Err(exit(BAD_ARGUMENTS, text));
                }
                value => value.into(),
            },
        };
        Ok(PutRequest {
            key: bytes(&self.key),
            value,
            lease: lease.unwrap_or(0),
            prev_kv: self.prev_kv,
            ignore_value: self.ignore_value,
            ignore_lease: self.ignore_lease,
        })
    }

    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let request = self.request(|| {
            if io::stdin().is_terminal() {
                note("Type the value, and end it with Ctrl-D.");
            }
            let mut value = Vec::new();
            io::stdin().read_to_end(&mut value).context("the standard input cannot be read")?;
            Ok(value)
        })?;
        print(&rpc!(client, Write, KvClient.put(request))?, out)
    }
}

#[derive(Args, Debug)]
pub(super) struct Del {
    #[command(flatten)]
    keys: Range,
    /// Also print the deleted keys.
    #[arg(long)]
    prev_kv: bool,
    /// Delete the range up to RANGE_END immediately, without the 2 s pause that lets you cancel.
    #[arg(long)]
    range: bool,
}

impl Del {
    pub(super) fn request(&self) -> DeleteRangeRequest {
        let (key, range_end) = self.keys.ends();
        DeleteRangeRequest { key, range_end, prev_kv: self.prev_kv }
    }

    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let request = self.request();
        if self.keys.range_end.is_some() && !self.range {
            note(&format!(
                "warning: deleting all keys from {} up to {} in 2 seconds; press Ctrl-C to cancel, \
                 or give --range to skip this pause",
                quoted(&request.key),
                quoted(&request.range_end)
            ));
            tokio::time::sleep(DELETION_DELAY).await;
        }
        print(&rpc!(client, Write, KvClient.delete_range(request))?, out)
    }
}

#[derive(Args, Debug)]
pub(super) struct Compact {
    /// The oldest revision to keep.
    revision: String,
    /// Wait until the member has deleted the history. Its files shrink a few seconds later.
    #[arg(long)]
    physical: bool,
}

impl Compact {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        // Not parsed by clap, because etcdctl's exit code differs from that of other arguments.
        let revision = self.revision.parse().with_context(|| {
            format!("`{}` is not a revision: `holdfast status` shows the latest", self.revision)
        })?;
        let request = CompactionRequest { revision, physical: self.physical };
        let done = rpc!(client, Write, KvClient.compact(request))?;
        Ok(out.either(format!("compacted revision {revision}"), Object::after(done.header))?)
    }
}

// === Output ===

/// The answer to an operation, alone or in a transaction.
pub(super) trait Answer {
    fn simple(&self, out: &mut Printer<'_>) -> io::Result<()>;
    fn json(&self) -> Object;
    fn fields(&self, fields: Fields) -> Fields;
}

pub(super) fn print(answer: &dyn Answer, out: &mut Printer<'_>) -> Result<()> {
    Ok(out.answer(|out| answer.simple(out), || answer.json(), |fields| answer.fields(fields))?)
}

impl Answer for RangeResponse {
    fn simple(&self, out: &mut Printer<'_>) -> io::Result<()> {
        out.pairs(&self.kvs)
    }

    fn json(&self) -> Object {
        let json = Object::after(self.header).list("kvs", self.kvs.iter().map(Object::of_pair));
        json.value("more", self.more).value("count", self.count)
    }

    fn fields(&self, fields: Fields) -> Fields {
        let fields = fields.header(self.header).pairs("", &self.kvs);
        fields.value("More", self.more).value("Count", self.count)
    }
}

impl Answer for PutResponse {
    fn simple(&self, out: &mut Printer<'_>) -> io::Result<()> {
        out.line("OK")?;
        out.pairs(&self.prev_kv)
    }

    fn json(&self) -> Object {
        Object::after(self.header).object("prev_kv", self.prev_kv.as_ref().map(Object::of_pair))
    }

    fn fields(&self, fields: Fields) -> Fields {
        fields.header(self.header).pairs("Prev", &self.prev_kv)
    }
}

impl Answer for DeleteRangeResponse {
    fn simple(&self, out: &mut Printer<'_>) -> io::Result<()> {
        out.line(self.deleted.to_string())?;
        out.pairs(&self.prev_kvs)
    }

    fn json(&self) -> Object {
        let json = Object::after(self.header).value("deleted", self.deleted);
        json.list("prev_kvs", self.prev_kvs.iter().map(Object::of_pair))
    }

    fn fields(&self, fields: Fields) -> Fields {
        fields.header(self.header).value("Deleted", self.deleted).pairs("Prev", &self.prev_kvs)
    }
}
