//! `setup`, `--settings` and `check` with one member. `tests/guides` has them on several machines.

use anyhow::Result;
use tests::Server;

use super::shell::Shell;

#[test]
fn setup_refuses_mistakes_and_keeps_every_key() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    shell.run("holdfast setup new c a=127.0.0.1 b=[::1]:4000; sha256sum c/*/*.key >sums")?;
    for (words, refusal) in [
        ("new c a=127.0.0.1", "keys are never replaced"),
        ("new d a=127.0.0.1 A=127.0.0.2", "has the name or the address"),
        ("new d admin=127.0.0.1", "choose another name"),
        ("new d a=0.0.0.0", "that others can reach"),
        ("add c d=127.0.0.1", "has the name or the address"),
        ("client c ../x", "a name has"),
        ("script c x", "choose from a, b"),
    ] {
        shell.says(&format!("! holdfast setup {words}"), refusal)?;
    }
    shell.run(
        "cp c/a/peer.crt old; holdfast setup renew c; sha256sum -c sums
         test \"$(<old)\" != \"$(<c/a/peer.crt)\"",
    )?;
    shell.says("find c -perm /077 | wc -l", "0")?;
    shell.says("! holdfast auth enable --add-root", "nobody could log in").map(drop)
}

#[test]
fn commands_read_each_form_of_settings() -> Result<()> {
    let shell = Shell::start(Server::Holdfast, &[])?;
    for content in [
        r"\xef\xbb\xbf# a comment\r\nexport ETCDCTL_ENDPOINTS='%s'\r\n",
        r"ETCD_ADVERTISE_CLIENT_URLS=%s",
        r"name: a\nadvertise-client-urls: %s",
        r"kind: Pod\nspec: {containers: [{command: [etcd, '--advertise-client-urls=%s']}]}",
    ] {
        shell.run(&format!(r#"printf "{content}" "$ETCDCTL_ENDPOINTS" >file"#))?;
        shell.says("ETCDCTL_ENDPOINTS=unix://none:0 holdfast put a 1 --settings file", "OK")?;
    }
    shell.run("printf 'ETCDCTL_ENDPOINTS=unix://none:0\nETCDCTL_CRT=a' >other")?;
    for warning in ["ETCDCTL_ENDPOINTS overrides", "no command knows ETCDCTL_CRT"] {
        shell.says("HOLDFAST_SETTINGS=other holdfast get a", warning)?;
    }
    shell.says("! holdfast put a 1 --settings missing", "missing")?;
    shell.run("holdfast snapshot save s; printf 'HOLDFAST_NAME=m\nHOLDFAST_DATA_DIR=d' >member")?;
    shell.run("holdfast snapshot restore s --settings member; test -d d/member")?;
    shell.says("HOLDFAST_NAME=m holdfast snapshot restore s", "ignores HOLDFAST_NAME").map(drop)
}

#[test]
fn check_fails_for_a_full_store_and_for_two_clusters() -> Result<()> {
    let full = Shell::start(Server::Holdfast, &["--quota-backend-bytes=64KiB"])?;
    full.says("holdfast check", "The cluster works")?;
    full.says("! holdfast check --strict", "backups")?;
    let other = Shell::start(Server::Holdfast, &[])?;
    let both = format!("ETCDCTL_ENDPOINTS+=,{}", other.cluster.client_url(0));
    full.says(&format!("{both}; ! holdfast check"), "clusters")?;
    full.run("while seq 5000 | holdfast put $RANDOM; do :; done")?;
    full.says("! holdfast check", "NOSPACE").map(drop)
}
