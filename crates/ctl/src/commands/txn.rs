//! `txn`: reads a transaction from the standard input, and runs it.

use std::io;

use anyhow::Result;
use clap::{Args, Parser};
use etcd_api::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::request_op::Request;
use etcd_api::etcdserverpb::response_op::Response;
use etcd_api::etcdserverpb::{Compare, RequestOp, TxnRequest, TxnResponse};

use super::keys::{Answer, Del, Get, Put, print};
use crate::arguments::parse_line;
use crate::client::{Client, rpc};
use crate::failure::{INVALID_INPUT, exit, note};
use crate::output::fields::Fields;
use crate::output::json::Object;
use crate::output::{Format, Printer};
use crate::password::read_line;
use crate::quoting::unquote;

const LEASE_EXAMPLE: &str = "write it like lease(\"key\") = \"694d7b2c\", with the hexadecimal ID \
                             that `holdfast lease list` shows, not the decimal one of -w json";

#[derive(Args, Debug)]
pub(super) struct Txn {
    /// Ask for each part.
    #[arg(long, short)]
    interactive: bool,
}

#[derive(Parser)]
enum Operation {
    Get(Get),
    Put(Put),
    Del(Del),
}

impl Txn {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        if self.interactive {
            client.prepare()?;
        }
        let request = TxnRequest {
            compare: self.part("compares:", comparison, out)?,
            success: self.part("success requests (get, put, del):", operation, out)?,
            failure: self.part("failure requests (get, put, del):", operation, out)?,
        };
        print(&rpc!(client, Write, KvClient.txn(request))?, out)
    }

    /// Reads lines up to an empty one. Input that ends earlier may have been cut off.
    fn part<T>(
        &self,
        prompt: &str,
        parse: fn(&str) -> Result<T>,
        out: &mut Printer<'_>,
    ) -> Result<Vec<T>> {
        match (self.interactive, out.format()) {
            (false, _) => {}
            (true, Format::Json) => note(prompt),
            (true, Format::Simple | Format::Fields | Format::Table) => out.line(prompt)?,
        }
        let mut items = Vec::new();
        loop {
            let Some(line) = read_line()? else {
                let text = "the transaction is incomplete: end each of its three parts with an \
                            empty line";
                return Err(exit(INVALID_INPUT, text));
            };
            match line.trim() {
                "" => return Ok(items),
                line => items.push(parse(line)?),
            }
        }
    }
}

fn operation(line: &str) -> Result<RequestOp> {
    let request = match parse_line(line)? {
        Operation::Get(get) => Request::RequestRange(get.request()?),
        Operation::Put(put) => Request::RequestPut(put.request(|| Ok(Vec::new()))?),
        Operation::Del(del) => Request::RequestDeleteRange(del.request()),
    };
    Ok(RequestOp { request: Some(request) })
}

fn comparison(line: &str) -> Result<Compare> {
    let text = || format!("`{line}` is not a comparison: write it like mod(\"key\") > \"0\"");
    parse_comparison(line).ok_or_else(|| match line.starts_with("lease(") {
        true => exit(INVALID_INPUT, format!("`{line}` is not a comparison: {LEASE_EXAMPLE}")),
        false => exit(INVALID_INPUT, text()),
    })
}

fn parse_comparison(line: &str) -> Option<Compare> {
    let (target, rest) = line.split_once('(')?;
    let (key, rest) = unquote(rest.trim_start())?;
    let rest = rest.strip_prefix(')')?;
    let (operator, rest) = rest.split_at(rest.find('"')?);
    let (value, _) = unquote(rest).filter(|(_, rest)| rest.is_empty())?;
    let result = match operator.trim() {
        "=" => CompareResult::Equal,
        "!=" => CompareResult::NotEqual,
        ">" => CompareResult::Greater,
        "<" => CompareResult::Less,
        _ => return None,
    };
    let number = |radix| i64::from_str_radix(str::from_utf8(&value).ok()?, radix).ok();
    let (target, operand) = match target {
        "ver" | "version" => (CompareTarget::Version, TargetUnion::Version(number(10)?)),
        "c" | "create" => (CompareTarget::Create, TargetUnion::CreateRevision(number(10)?)),
        "m" | "mod" => (CompareTarget::Mod, TargetUnion::ModRevision(number(10)?)),
        "lease" => (CompareTarget::Lease, TargetUnion::Lease(number(16)?)),
        "val" | "value" => (CompareTarget::Value, TargetUnion::Value(value.into())),
        _ => return None,
    };
    Some(Compare {
        result: result.into(),
        target: target.into(),
        key: key.into(),
        target_union: Some(operand),
        ..Compare::default()
    })
}

/// Returns the answers in a transaction, each with its name in JSON.
fn answers(txn: &TxnResponse) -> impl Iterator<Item = (&str, &dyn Answer)> {
    let responses = txn.responses.iter().filter_map(|operation| operation.response.as_ref());
    responses.map(|response| match response {
        Response::ResponseRange(answer) => ("response_range", answer as &dyn Answer),
        Response::ResponsePut(answer) => ("response_put", answer as _),
        Response::ResponseDeleteRange(answer) => ("response_delete_range", answer as _),
        Response::ResponseTxn(answer) => ("response_txn", answer as _),
    })
}

impl Answer for TxnResponse {
    fn simple(&self, out: &mut Printer<'_>) -> io::Result<()> {
        out.line(if self.succeeded { "SUCCESS" } else { "FAILURE" })?;
        answers(self).try_for_each(|(_, answer)| out.line("").and_then(|()| answer.simple(out)))
    }

    fn json(&self) -> Object {
        let responses = answers(self).map(|(name, answer)| {
            Object::default().raw("Response", Object::default().raw(name, answer.json()))
        });
        Object::after(self.header).value("succeeded", self.succeeded).list("responses", responses)
    }

    fn fields(&self, fields: Fields) -> Fields {
        let fields = fields.header(self.header).value("Succeeded", self.succeeded);
        answers(self).fold(fields, |fields, (_, answer)| answer.fields(fields))
    }
}
