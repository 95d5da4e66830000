//! Tests of the translation of command lines.

use super::*;
use crate::commands::{command, is_ours};

fn parsed(line: &str, variables: &[(&str, &str)]) -> Result<ArgMatches> {
    let words = Vec::from_iter(line.split(' ').map(OsString::from));
    let environment =
        variables.iter().map(|(name, value)| ((*name).into(), value.into())).collect();
    let matches = parse(command("x"), &words, &environment, is_ours, &mut Vec::new())?;
    Ok(innermost(&matches.unwrap()).clone())
}

fn raw(matches: &ArgMatches, name: &str) -> String {
    let values = matches.get_raw(name).into_iter().flatten();
    Vec::from_iter(values.map(|value| value.to_str().unwrap())).join(" ")
}

#[test]
fn commands_are_consistent() {
    command("x").debug_assert();
}

#[test]
fn flags_have_any_notation_and_any_place() {
    for (line, name, expected) in [
        ("--endpoints a:1 get k", "endpoints", "a:1"),
        ("lease -endpoints=a:1 list --endpoints b:2", "endpoints", "a:1 b:2"),
        ("--user get get k", "user", "get"),
        ("get k --password -w", "password", "-w"),
        ("--prefix get k", "prefix", "true"),
        ("--prefix /a usage", "prefix", "/a"),
        ("del k --prefix --prefix=false", "prefix", "false"),
        ("del k --prefix=T", "prefix", "true"),
        ("status -w table --o json", "write-out", "json"),
        ("get k -wjson", "write-out", "json"),
        ("status --cacert a --cacert=", "cacert", ""),
        ("put help -- --prefix", "value", "--prefix"),
        ("put help -", "key", "help"),
    ] {
        assert_eq!(raw(&parsed(line, &[]).unwrap(), name), expected, "{line}");
    }
}

#[test]
fn variables_set_only_shared_flags_that_are_not_given() {
    let variables = [
        ("ETCDCTL_ENDPOINTS", "a:1"),
        ("ETCDCTL_PREFIX", "true"),
        ("ETCDCTL_DIAL_TIMEOUT", ""),
        ("ETCDCTL_WRITE_OUT", "json"),
    ];
    let matches = parsed("del k --endpoints b:2", &variables).unwrap();
    let found =
        ["endpoints", "prefix", "dial_timeout", "write-out"].map(|name| raw(&matches, name));
    assert_eq!(found, ["b:2", "false", "2s", "json"]);
    let error = parsed("get k", &[("ETCDCTL_DIAL_TIMEOUT", "5")]).unwrap_err().to_string();
    assert!(
        error.starts_with("ETCDCTL_DIAL_TIMEOUT sets --dial-timeout: invalid value"),
        "{error}"
    );
}

#[test]
fn prefix_is_a_switch_after_a_key_and_else_takes_a_value() {
    for (line, prefix) in [
        ("history /a/ --prefix", "/a/"),
        ("history /a/ --prefix --limit 5", "/a/"),
        ("history --limit 5 --prefix -w json /a/", "/a/"),
        ("undo --prefix - 5", "-"),
        ("diff /a/ --revision 3 --prefix", "/a/"),
        ("dump /a/ --prefix", "/a/"),
        ("usage /a/ --prefix", "/a/"),
        ("revert /a/ --prefix --revision 3 --yes", "/a/"),
        ("undo 5 /a/ --prefix --yes", "/a/"),
        ("undo --prefix /a/ 5", "/a/"),
        ("undo 5 --prefix --yes", "--yes"),
        ("history --prefix -a --limit 5", "-a"),
    ] {
        assert_eq!(raw(&parsed(line, &[]).unwrap(), "prefix"), prefix, "{line}");
    }
    for line in [
        "history --prefix",
        "history /a/ --prefix /b/",
        "history /a/ /b/ --prefix",
        "history /a/ --prefix --all",
        "undo 5 --prefix",
        "undo 5 --prefix --only deleted",
    ] {
        assert!(parsed(line, &[]).is_err(), "{line}");
    }
}
