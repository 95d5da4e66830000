//! Creates the stored data directory of today's format.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::wait::until_async;
use tests::{Client, Cluster, Options, Server};

use super::{BUDGET, COMPACTED, LEASE, SEGMENT_BYTES, root_token, with_token};

async fn add_users(client: &Client) -> Result<()> {
    let mut auth = client.auth();
    for (user, password, role) in [("root", "secret", "root"), ("alice", "changed", "app")] {
        let (name, password) = (user.to_owned(), password.to_owned());
        auth.user_add(pb::AuthUserAddRequest { name, password, ..Default::default() }).await?;
        auth.role_add(pb::AuthRoleAddRequest { name: role.into() }).await?;
        let grant = pb::AuthUserGrantRoleRequest { user: user.into(), role: role.into() };
        auth.user_grant_role(grant).await?;
    }
    auth.auth_enable(pb::AuthEnableRequest {}).await?;
    Ok(())
}

/// Returns the name of the newest checkpoint.
fn newest_checkpoint(member: &Path) -> Option<String> {
    let names =
        fs::read_dir(member).ok()?.flatten().filter_map(|it| it.file_name().into_string().ok());
    names.filter(|name| name.starts_with("checkpoint-") && !name.contains('.')).max()
}

/// Writes to the log, but no keys, until a checkpoint has all that was written before.
async fn await_checkpoint(client: &Client, member: &Path) -> Result<()> {
    let token = root_token(client).await?;
    let status = client.maintenance().status(with_token(&token, pb::StatusRequest {})).await?;
    let wanted = format!("checkpoint-{:016x}", status.into_inner().raft_index);
    until_async("a checkpoint", Duration::from_secs(60), async || {
        let absent = pb::DeleteRangeRequest { key: "-".repeat(200).into(), ..Default::default() };
        client.kv().delete_range(with_token(&token, absent)).await.ok()?;
        newest_checkpoint(member).filter(|newest| wanted <= *newest).map(drop)
    })
    .await
}

/// Runs a member, kills it, and stores its files in `to`.
pub(super) async fn member(to: &Path) -> Result<()> {
    let flags = [BUDGET, "--snapshot-count=1"];
    let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1).flags(&flags))?;
    let (client, member) = (cluster.client(0)?, cluster.data(0).join("member"));
    for id in [LEASE, 1] {
        client.lease().lease_grant(pb::LeaseGrantRequest { id, ttl: 1_000_000_000 }).await?;
    }
    add_users(&client).await?;
    let token = root_token(&client).await?;
    let put = async |key: &str, value: &str, lease| {
        let (key, value) = (key.to_owned().into(), value.to_owned().into());
        let put = pb::PutRequest { key, value, lease, ..Default::default() };
        client.kv().put(with_token(&token, put)).await
    };
    for number in 0..=60 {
        if number == 31 {
            put("leased", "held", LEASE).await?;
        }
        put(&format!("key{}", number % 7), &format!("value{number}"), 0).await?;
    }
    let delete = pb::DeleteRangeRequest { key: "key5".into(), ..Default::default() };
    client.kv().delete_range(with_token(&token, delete)).await?;
    await_checkpoint(&client, &member).await?;
    let compact = pb::CompactionRequest { revision: COMPACTED, physical: true };
    client.kv().compact(with_token(&token, compact)).await?;
    await_checkpoint(&client, &member).await?;
    put("binary", "a\u{1}b", 0).await?;
    put("last", "word", 0).await?;
    cluster.kill(0);

    super::copy(&member, to)?;
    fs::create_dir(to.join("wal"))?;
    for entry in fs::read_dir(member.join("wal"))? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|extension| extension == "wal") {
            let bytes = fs::read(entry.path())?;
            ensure!(bytes.len() as u64 == SEGMENT_BYTES, "the log has {} bytes", bytes.len());
            let len = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
            fs::write(to.join("wal").join(entry.file_name()), &bytes[..len])?;
        }
    }
    Ok(())
}
