//! `member` and `move-leader`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::{Args, Subcommand};
use etcd_api::etcdserverpb::cluster_client::ClusterClient;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{
    self as api, MemberAddRequest, MemberListRequest, MemberListResponse, MemberPromoteRequest,
    MemberRemoveRequest, MemberUpdateRequest, MoveLeaderRequest, MoveLeaderResponse,
    ResponseHeader, StatusRequest,
};
use etcd_api::holdfast::CheckRequest;
use etcd_api::holdfast::checks_client::ChecksClient;
use etcd_api::{Refusal, member_name};
use futures_util::future::join_all;
use tokio::time::sleep;
use tonic::metadata::MetadataValue;

use super::findings;
use super::keys::Consistency;
use crate::client::retry::Effect;
use crate::client::{Client, PAUSE, rpc};
use crate::failure::{BAD_ARGUMENTS, UnknownOutcome, exit, note};
use crate::output::fields::Fields;
use crate::output::json::Object;
use crate::output::{Format, Printer};
use crate::past::state::is_refusal;
use crate::quoting::quoted;

/// A leader adds a member only when it has been in contact with the others for five seconds.
const SETTLING: Duration = Duration::from_secs(7);

const HEADINGS: [&str; 6] = ["ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"];

#[derive(Debug, Subcommand)]
pub(super) enum Member {
    /// List the members.
    List {
        /// `l` for a linearizable read; `s` for a serializable one, which needs no leader but may
        /// be stale.
        #[arg(long, default_value = "l")]
        consistency: Consistency,
    },
    /// Add a member, and print the settings with which to start it.
    Add {
        /// Name of the new member. The other `member` commands accept it, even before the member
        /// has started.
        name: String,
        /// URLs at which the other members reach the new one, separated by commas.
        #[arg(long, value_name = "URLS")]
        peer_urls: String,
        /// Add it as a learner, which does not vote until you promote it.
        #[arg(long)]
        learner: bool,
    },
    /// Promote a learner to a voting member.
    Promote {
        /// Name or hexadecimal ID of the member.
        member: String,
    },
    /// Change the peer URLs of a member.
    Update {
        /// Name or hexadecimal ID of the member.
        member: String,
        /// The new URLs, separated by commas.
        #[arg(long, value_name = "URLS")]
        peer_urls: String,
    },
    /// Remove a member.
    Remove {
        /// Name or hexadecimal ID of the member.
        member: String,
    },
}

/// Returns the ID of the member with this name or ID.
async fn find(client: &mut Client, text: &str) -> Result<u64> {
    match (members(client).await, u64::from_str_radix(text, 16)) {
        (Err(_), Ok(id)) => Ok(id),
        (all, _) => choose(&all?, text),
    }
}

/// Picks a member without guessing. A name such as `db1` is also a number, and an ID wins over it.
fn choose(all: &[api::Member], text: &str) -> Result<u64> {
    let has_name = |member: &&api::Member| match &*member.name {
        "" => member_name::is_marked(member.id, text.as_bytes()),
        name => name == text,
    };
    let named = Vec::from_iter(all.iter().filter(|_| !text.is_empty()).filter(has_name));
    match (u64::from_str_radix(text, 16), &named[..]) {
        (Ok(id), _) if named.is_empty() || all.iter().any(|it| it.id == id) => Ok(id),
        (_, [member]) => Ok(member.id),
        (_, named) => {
            let which = if named.is_empty() { "no member has" } else { "several members have" };
            let describe = |member: &api::Member| {
                let name = Some(&member.name).filter(|name| !name.is_empty());
                let name = name.map_or("not started yet".to_owned(), quoted);
                format!("{:x} ({name}, at {})", member.id, member.peer_ur_ls.join(","))
            };
            let each = Vec::from_iter(all.iter().map(describe)).join(", ");
            let text = format!("{which} the name {}: give one of the IDs {each}", quoted(text));
            Err(exit(BAD_ARGUMENTS, text))
        }
    }
}

/// Returns the members, as the first endpoint that answers knows them.
///
/// # Errors
///
/// If none answers.
pub async fn members(client: &mut Client) -> Result<Vec<api::Member>> {
    Ok(list(client, Consistency::Serializable).await?.members)
}

impl Member {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let split = |urls: &str| urls.split(',').map(str::to_owned).collect();
        let (id, verb, header, members) = match self {
            Member::List { consistency } => {
                return print_list(&list(client, consistency).await?, out);
            }
            Member::Add { name, peer_urls, learner } => {
                let request =
                    MemberAddRequest { peer_ur_ls: split(&peer_urls), is_learner: learner };
                return add(&name, request, client, out).await;
            }
            Member::Promote { member } => {
                let id = find(client, &member).await?;
                let request = MemberPromoteRequest { id };
                let done = rpc!(client, Write, ClusterClient.member_promote(request))?;
                (id, "promoted in", done.header, done.members)
            }
            Member::Update { member, peer_urls } => {
                let id = find(client, &member).await?;
                let request = MemberUpdateRequest { id, peer_ur_ls: split(&peer_urls) };
                let done = rpc!(client, Write, ClusterClient.member_update(request))?;
                (id, "updated in", done.header, done.members)
            }
            Member::Remove { member } => {
                let id = find(client, &member).await?;
                let request = MemberRemoveRequest { id };
                let done = rpc!(client, Write, ClusterClient.member_remove(request))?;
                (id, "removed from", done.header, done.members)
            }
        };
        let cluster = header.unwrap_or_default().cluster_id;
        let json = to_json(header, None, &members, out);
        Ok(out.answer(
            |out| out.line(format!("Member {id:16x} {verb} cluster {cluster:16x}")),
            || json,
            |fields| fields.header(header),
        )?)
    }
}

pub(super) async fn list(
    client: &mut Client,
    consistency: Consistency,
) -> Result<MemberListResponse> {
    let request = MemberListRequest { linearizable: consistency == Consistency::Linearizable };
    match consistency {
        Consistency::Linearizable => rpc!(client, Read, ClusterClient.member_list(request)),
        Consistency::Serializable => rpc!(client, Local, ClusterClient.member_list(request)),
    }
}

async fn add(
    name: &str,
    request: MemberAddRequest,
    client: &mut Client,
    out: &mut Printer<'_>,
) -> Result<()> {
    let urls = request.peer_ur_ls.join(",");
    let send = async |channel, origin| {
        let mut request = Effect::Write.request(request.clone());
        let name = MetadataValue::from_bytes(name.as_bytes());
        request.metadata_mut().insert_bin(member_name::METADATA_KEY, name);
        Ok(ClusterClient::with_origin(channel, origin).member_add(request).await?.into_inner())
    };
    let began = Instant::now();
    let added = loop {
        match client.call(Effect::Write, &send).await {
            Err(error) if is_refusal(&error, Refusal::Unhealthy) && began.elapsed() < SETTLING => {
                sleep(5 * PAUSE).await
            }
            added => break added?,
        }
    };
    let new = added.member.context(
        "the member was added, but the response lacks its ID: see `holdfast member list`",
    )?;
    let all = added.members.iter().flat_map(|member| {
        let name = if member.id == new.id { name } else { &member.name };
        member.peer_ur_ls.iter().map(move |url| format!("{name}={url}"))
    });
    let text = format!(
        "Member {:16x} added {}to cluster {:16x}\n\nETCD_NAME={}\nETCD_INITIAL_CLUSTER={}\n\
         ETCD_INITIAL_ADVERTISE_PEER_URLS={}\nETCD_INITIAL_CLUSTER_STATE=\"existing\"",
        new.id,
        if new.is_learner { "as learner " } else { "" },
        added.header.unwrap_or_default().cluster_id,
        quoted(name),
        quoted(Vec::from_iter(all).join(",")),
        quoted(urls),
    );
    let json = to_json(added.header, Some(&new), &added.members, out);
    let fields = |fields: Fields| fields.header(added.header).id("ID", new.id);
    out.answer(|out| out.line(text), || json, fields)?;
    if out.format() == Format::Simple {
        note(
            "warning: HOLDFAST_… variables, as in /etc/default/holdfast, override these ETCD_… \
             variables. If the new member has any, put the values there. A machine from `holdfast \
             setup add` already has these settings.",
        );
    }
    warn_of_wrong_peer_urls(client).await;
    Ok(())
}

/// Prints what `check` finds about the peer URLs, which the new member is about to rely on.
async fn warn_of_wrong_peer_urls(client: &mut Client) {
    // The member is added, so the command succeeds even if the server does not know this call.
    let Ok(checked) = rpc!(client, Local, ChecksClient.check(CheckRequest {})) else { return };
    let mut found = checked.findings;
    found.retain(|finding| finding.topic == checks::PEER_URLS);
    for finding in &found {
        note(&findings::line(finding));
    }
    if !found.is_empty() {
        note(
            "warning: if you update a URL before the new member starts, change it in that member's \
             ETCD_INITIAL_CLUSTER too.",
        );
    }
}

fn print_list(list: &MemberListResponse, out: &mut Printer<'_>) -> Result<()> {
    let row = |member: &api::Member| {
        vec![
            format!("{:x}", member.id),
            if member.name.is_empty() { "unstarted" } else { "started" }.to_owned(),
            member.name.clone(),
            member.peer_ur_ls.join(","),
            member.client_ur_ls.join(","),
            member.is_learner.to_string(),
        ]
    };
    let rows = Vec::from_iter(list.members.iter().map(row));
    let json = to_json(list.header, None, &list.members, out);
    Ok(out.rows((&HEADINGS, &rows), json, |fields| {
        list.members.iter().fold(fields.header(list.header), |fields, member| {
            fields
                .id("ID", member.id)
                .text("Name", &member.name)
                .texts("PeerURL", &member.peer_ur_ls)
                .texts("ClientURL", &member.client_ur_ls)
                .value("IsLearner", member.is_learner)
                .end()
        })
    })?)
}

fn to_json(
    header: Option<ResponseHeader>,
    new: Option<&api::Member>,
    members: &[api::Member],
    out: &Printer<'_>,
) -> Object {
    let id = |name, json: Object, id: u64| match out.is_hex {
        true => json.always(name, format!("{id:x}")),
        false => json.value(name, id),
    };
    let member = |member: &api::Member| {
        id("ID", Object::default(), member.id)
            .value("name", &*member.name)
            .value("peerURLs", &*member.peer_ur_ls)
            .value("clientURLs", &*member.client_ur_ls)
            .value("isLearner", member.is_learner)
    };
    let header = header.unwrap_or_default();
    let cluster = id("cluster_id", Object::default(), header.cluster_id);
    let header = id("member_id", cluster, header.member_id)
        .value("revision", header.revision)
        .value("raft_term", header.raft_term);
    let json = Object::default().raw("header", header).object("member", new.map(member));
    json.list("members", members.iter().map(member))
}

#[derive(Args, Debug)]
pub(super) struct MoveLeader {
    /// Name or hexadecimal ID of the new leader.
    member: String,
}

impl MoveLeader {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let id = find(client, &self.member).await?;
        let (from, mut leader) = leader(client).await?;
        let request = MoveLeaderRequest { target_id: id };
        let done = match rpc!(leader, Write, MaintenanceClient.move_leader(request)) {
            Err(error) if error.is::<UnknownOutcome>() => {
                let now = rpc!(leader, Local, MaintenanceClient.status(StatusRequest {}));
                match now.map_or(0, |status| status.leader) {
                    0 => bail!("{id:x} may not have taken over: see `holdfast status`"),
                    now if now == id => MoveLeaderResponse::default(),
                    now => bail!(
                        "{:x} did not take over in time, and {now:x} leads: check with `holdfast \
                         status` that it runs and has caught up",
                        id
                    ),
                }
            }
            done => done?,
        };
        Ok(out.done(done.header, format!("Leadership transferred from {from:x} to {:x}", id))?)
    }
}

/// Finds the leader: among the endpoints, or else at its client URL.
///
/// # Errors
///
/// If there is none, or it cannot be reached.
pub async fn leader(client: &mut Client) -> Result<(u64, Client)> {
    let id = rpc!(client, Read, MaintenanceClient.status(StatusRequest {}))?.leader;
    let is_leader = async |mut one: Client| {
        let status = rpc!(one, Local, MaintenanceClient.status(StatusRequest {})).ok()?;
        (status.header?.member_id == id).then_some(one)
    };
    let mut found = join_all(client.each().into_iter().map(is_leader)).await.into_iter().flatten();
    if let Some(leader) = found.next() {
        return Ok((id, leader));
    }
    let members = members(client).await?;
    let urls = members.into_iter().find(|member| member.id == id).unwrap_or_default().client_ur_ls;
    if let Ok(other) = client.of_member(&urls)
        && let Some(leader) = is_leader(other).await
    {
        return Ok((id, leader));
    }
    Err(exit(BAD_ARGUMENTS, format!("the leader {id:x} cannot be reached: add it to --endpoints")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn started(id: u64, name: &str) -> api::Member {
        api::Member { id, name: name.into(), ..api::Member::default() }
    }

    fn added_as(name: &str) -> api::Member {
        started(member_name::mark(7 << 40, name.as_bytes()), "")
    }

    #[test]
    fn unstarted_member_is_chosen_only_by_the_name_that_added_it() {
        let all = [started(1, "m1"), added_as("m4"), added_as("db5"), started(9 << 40, "")];
        assert_eq!(choose(&all, "m4").unwrap(), all[1].id);
        assert_eq!(choose(&all, "db5").unwrap(), all[2].id);
        for other in ["m3", "M4", ""] {
            assert!(choose(&all, other).unwrap_err().to_string().starts_with("no member has"));
        }
    }

    #[test]
    fn member_that_has_started_under_another_name_loses_the_first_one() {
        let all = [started(added_as("m4").id, "m5")];
        assert!(choose(&all, "m4").is_err());
        assert_eq!(choose(&all, "m5").unwrap(), all[0].id);
    }

    #[test]
    fn name_of_two_members_is_refused_and_an_id_means_only_its_member() {
        let all = [started(1, "m2"), added_as("m2"), added_as("1")];
        assert!(choose(&all, "m2").unwrap_err().to_string().starts_with("several members have"));
        assert_eq!(choose(&all, "1").unwrap(), 1);
    }
}
