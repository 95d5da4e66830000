//! Recognises the formats that `load` reads, and decodes those of other programs.
//!
//! ```text
//! etcdctl get -w json   {"header":{…},"kvs":[{"key":BASE64,"value":BASE64,"lease":7}],"more":true}
//! consul kv export      [{"key":"text","flags":0,"value":BASE64}]
//! ```
//!
//! etcdctl leaves out empty fields. Unlike lines, these documents are read into memory as a whole.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value};
use undo::Pair;

use super::lines;
use super::wording::counted;
use crate::quoting::key_text;

/// Number of bytes by which a format is recognised.
const HEAD_BYTES: u64 = 1024;

/// A file in any of the formats.
pub(crate) enum Input<R> {
    Lines(lines::Reader<io::Chain<io::Cursor<Vec<u8>>, R>>),
    Export(Export),
}

/// The keys that another program has exported.
#[derive(Default)]
pub(crate) struct Export {
    pairs: BTreeMap<Bytes, Pair>,
    /// Whether it looks like the output of `--keys-only`.
    pub(crate) lacks_values: bool,
    pub(crate) warnings: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct EtcdRange {
    #[serde(rename = "header")]
    _header: IgnoredAny,
    #[serde(rename = "count")]
    _count: IgnoredAny,
    kvs: Vec<EtcdPair>,
    more: bool,
}

#[derive(Deserialize)]
struct EtcdPair {
    key: String,
    value: Option<String>,
    /// Tools such as `jq` round the ID, or make it a text.
    lease: Option<Value>,
}

/// Without `flags`, a list would have another origin, and perhaps another encoding.
#[derive(Deserialize)]
struct ConsulEntry {
    key: String,
    flags: u64,
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<String>,
}

impl<R: BufRead> Input<R> {
    pub(crate) fn open(mut input: R) -> Result<Input<R>> {
        let mut head = Vec::new();
        input.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
        // This drops spaces, byte order marks and the zeros of UTF-16.
        let visible =
            String::from_iter(head.iter().copied().map(char::from).filter(char::is_ascii_graphic));
        let begins_with = |field| visible.starts_with(&format!("{{\"{field}\""));
        let is_of_etcd = ["header", "kvs", "count", "more"].into_iter().any(begins_with);
        if !is_of_etcd && !visible.starts_with('[') {
            return Ok(Input::Lines(lines::Reader::new(io::Cursor::new(head).chain(input))));
        }
        input.read_to_end(&mut head)?;
        let text = settings::secret::text(&head).context("it is not text: convert it to UTF-8")?;
        drop(head);
        Ok(Input::Export(if is_of_etcd {
            Export::of_etcd(&text).context("expected the output of `etcdctl get -w json`")?
        } else {
            Export::of_consul(&text).context("expected the output of `consul kv export`")?
        }))
    }

    pub(crate) fn next(&mut self) -> Result<Option<Pair>> {
        match self {
            Input::Lines(reader) => reader.next(),
            Input::Export(export) => Ok(export.pairs.pop_first().map(|(_, pair)| pair)),
        }
    }
}

impl Export {
    fn of_etcd(text: &str) -> Result<Export> {
        let mut export = Export { lacks_values: true, ..Export::default() };
        let mut is_cut = false;
        for range in Deserializer::from_str(text).into_iter::<EtcdRange>() {
            let range = range?;
            is_cut = range.more;
            for EtcdPair { key, value, lease } in range.kvs {
                let decoded = BASE64_STANDARD.decode(&key);
                let key = decoded.with_context(|| format!("the key {key:.200} is not Base64"))?;
                let is_leased = lease.is_some_and(|id| id != 0 && id != "0");
                export.lacks_values &= value.is_none();
                export.add(key.into(), value, is_leased.then_some(Pair::UNKNOWN_LEASE))?;
            }
        }
        if is_cut {
            export.warnings.push("the file lacks keys, because it was made with --limit".into());
        }
        if export.lacks_values {
            export.warnings.push("all values are empty, as after --keys-only".into());
        }
        Ok(export)
    }

    fn of_consul(text: &str) -> Result<Export> {
        let mut export = Export::default();
        let mut flagged = 0;
        for entries in Deserializer::from_str(text).into_iter::<Vec<ConsulEntry>>() {
            for ConsulEntry { key, flags, value } in entries? {
                flagged += u64::from(flags != 0);
                export.add(key.into(), value, None)?;
            }
        }
        if flagged > 0 {
            export
                .warnings
                .push(format!("Consul's flags of {} are not loaded", counted(flagged, "key")));
        }
        Ok(export)
    }

    fn add(&mut self, key: Bytes, value: Option<String>, lease: Option<i64>) -> Result<()> {
        ensure!(!key.is_empty(), "a key is empty");
        let name = || format!("{:.200}", key_text(&key));
        ensure!(!self.pairs.contains_key(&key), "the key {} occurs twice: keep one", name());
        let value = BASE64_STANDARD.decode(value.unwrap_or_default());
        let value = value.with_context(|| format!("the value of {} is not Base64", name()))?;
        self.pairs.insert(key.clone(), Pair { key, value: value.into(), revision: 0, lease });
        Ok(())
    }
}
