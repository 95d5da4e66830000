//! The live page in a real browser, against real members.

mod browser;
mod calls;

use anyhow::{Context, Result, ensure};
use etcd_api::authpb::{Permission, permission};
use etcd_api::etcdserverpb as pb;
use serde_json::json;
use tests::programs::require;
use tests::{Client, Cluster, Options, Server};

use crate::process::run;
use browser::Browser;

const MARKUP_KEY: &str = "/app/<img src=x onerror=alert(1)>\"'&amp;#?%41+";
const MARKUP_VALUE: &str = "</pre><script>alert(2)</script>";

/// The report of the timeline in the frame.
const REPORT: &str =
    "document.querySelector('iframe').contentDocument.getElementById('report').dataset";

fn start(members: usize, flags: &[&str]) -> Result<Cluster> {
    Cluster::start(Options::new(Server::Holdfast, members).flags(&[&["--ui"], flags].concat()))
}

async fn put(client: &Client, key: &[u8], value: &[u8]) -> Result<()> {
    let (key, value) = (key.to_vec().into(), value.to_vec().into());
    client.kv().put(pb::PutRequest { key, value, ..Default::default() }).await?;
    Ok(())
}

/// Checks that the page explains the end of a leader, in words and in the timeline.
fn check_explanation(browser: &mut Browser, killed: usize) -> Result<()> {
    browser.enter("#tabs a", "Elections")?;
    let cause = format!("m{killed} probably ended: its connections were closed");
    browser.until_text(".outage", "No writes for up to")?;
    browser.enter(".outage", &cause)?;
    browser.until_text(".outage[aria-pressed=true]", &cause)?;
    browser.until_text(".outage[aria-pressed=true]", "with the vote of m")?;
    // At least a pre-vote, a vote, and their answers.
    browser.until(&format!("{REPORT}.members == 3 && {REPORT}.drawn >= 4 && {REPORT}.errors == 0"))
}

/// Adds `root`, and `alice` who may read `/app/`. Turns authentication on.
async fn add_users(client: &Client) -> Result<()> {
    let mut auth = client.auth();
    for name in ["root", "alice"].map(str::to_owned) {
        let password = format!("{name}'s secret");
        auth.user_add(pb::AuthUserAddRequest {
            name: name.clone(),
            password,
            ..Default::default()
        })
        .await?;
        auth.role_add(pb::AuthRoleAddRequest { name: name.clone() }).await?;
        auth.user_grant_role(pb::AuthUserGrantRoleRequest { user: name.clone(), role: name })
            .await?;
    }
    let (key, range_end) = ("/app/".into(), "/app0".into());
    let perm = Some(Permission { perm_type: permission::Type::Read.into(), key, range_end });
    auth.role_grant_permission(pb::AuthRoleGrantPermissionRequest { name: "alice".into(), perm })
        .await?;
    auth.auth_enable(pb::AuthEnableRequest {}).await?;
    Ok(())
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn page_explains_a_killed_leader_and_says_when_its_own_member_is_gone() {
        require(Browser::find());
        run(async {
            let mut browser = Browser::start()?;
            // With a long timeout, a busy machine causes no elections of its own.
            let mut cluster = start(3, &["--election-timeout=10000"])?;
            let leader = cluster.leader().await?;
            let (here, other) = ((leader + 1) % 3, (leader + 2) % 3);
            browser.open(&format!("{}/ui", cluster.client_url(here)))?;
            browser.until_text("#leader", &format!("m{leader} leads"))?;
            browser.until_text(".headline", "3 of 3 members")?;
            let revision = cluster.client(leader)?.put(MARKUP_KEY, MARKUP_VALUE).await?;
            browser
                .until_text(&format!("[data-member=m{other}]"), &format!("Revision{revision}"))?;

            cluster.kill(leader);
            let next = cluster.leader_among(&[here, other]).await?;
            browser.until_text("#leader", &format!("m{next} leads"))?;
            browser.until_text(&format!("[data-member=m{leader}]"), "not connected")?;
            check_explanation(&mut browser, leader)?;

            // It has lost its own record, and shows those of the others.
            cluster.start_member(leader)?;
            browser.open(&format!("{}/ui/", cluster.client_url(leader)))?;
            browser.until_text("#source", &format!("Live from m{leader}"))?;
            check_explanation(&mut browser, leader)?;

            cluster.kill(leader);
            browser.until_text(".stale #gone", &format!("m{leader} does not answer"))?;
            cluster.start_member(leader)?;
            browser.until("document.getElementById('gone').hidden")
        });
    }

    #[test]
    fn keys_and_values_stay_text_on_a_phone() {
        require(Browser::find());
        run(async {
            let cluster = start(1, &["--warning-unary-request-duration=1ns"])?;
            let client = cluster.client(cluster.leader().await?)?;
            client.put(MARKUP_KEY, "first").await?;
            client.put(MARKUP_KEY, MARKUP_VALUE).await?;
            put(&client, b"/app/\xff\0\\\xe2\x80\xae\xc3\xa4", &[0xfe; 100]).await?;
            client.put("/large/value", &format!("{}the end", "x".repeat(1 << 20))).await?;
            let mut browser = Browser::start()?;
            let phone =
                json!({ "width": 360, "height": 700, "deviceScaleFactor": 1, "mobile": false });
            browser.call("Emulation.setDeviceMetricsOverride", phone)?;
            let is_intact = "!document.querySelector('main img, main script') \
                             && document.documentElement.scrollWidth <= innerWidth";
            let name = MARKUP_KEY.trim_start_matches("/app/");

            browser.open(&format!("{}/ui/#clients", cluster.client_url(0)))?;
            browser.until_text("td", MARKUP_KEY)?;
            browser.until(is_intact)?;
            browser.enter("#tabs a", "Storage")?;
            browser.until_text(".treemap a", "large/")?;
            browser.enter("td a", "app/")?;
            browser.until_text("td a", name)?;
            browser.until(is_intact)?;
            browser.enter("td a", name)?;
            browser.until_text("pre", MARKUP_VALUE)?;
            browser.until_text("pre", "first")?;
            browser.until(is_intact)?;
            client.put(MARKUP_KEY, "third").await?;
            browser.enter(".changed button", "Show the latest")?;
            browser.until_text("pre", "third")?;
            client.put("/app/added", "v").await?;
            browser.enter(".search button", "List")?;
            browser.until_text(".key-list a", "added")?;

            browser.enter(".key-list a", r"\xff\x00\\\xe2\x80\xaeä")?;
            browser.until_text("pre", "000060  fe fe fe fe ")?;
            browser.fill(".search input", "/large/")?;
            browser.enter(".search button", "List")?;
            browser.enter(".key-list a", "value")?;
            browser.enter("button", "Show all")?;
            browser.until_text("pre", "xthe end")?;

            client.put("/gone/it's", r#"{"a":1,"b":2,"c":3}"#).await?;
            let changed = client.put("/gone/it's", r#"{"a":4,"b":2,"c":5}"#).await?;
            browser.value("location.hash = 'keys?prefix=/gone/'")?;
            browser.enter(".revision summary", "Difference")?;
            browser.until_text(
                ".difference",
                "-  \"a\": 1,\n+  \"a\": 4,\n   \"b\": 2,\n-  \"c\": 3",
            )?;
            let deletion =
                pb::DeleteRangeRequest { key: "/gone/it's".into(), ..Default::default() };
            client.kv().delete_range(deletion).await?;
            browser.value("document.querySelector('.only-deleted input').click()")?;
            browser.enter(".key-list a", "deleted at")?;
            browser.enter(".versions summary", "Difference")?;
            browser.until_text(".command", &format!(r" '/gone/it'\''s' --revision {changed}"))?;
            browser.until(is_intact)
        });
    }

    #[test]
    fn page_names_a_silent_source_and_a_member_that_has_not_started() {
        require(Browser::find());
        run(async {
            let mut source = start(1, &[])?;
            let client = source.client(source.leader().await?)?;
            let copy = start(1, &[&format!("--follow={}", source.client_url(0))])?;
            let mut browser = Browser::start()?;
            browser.open(&format!("{}/ui/", copy.client_url(0)))?;
            browser.until_text(".notice", "a copy of another one. It takes no writes")?;

            // Nothing listens on this port of the source's own address.
            let url = format!("{}:1", source.peer_url(0).rsplit_once(':').context("no port")?.0);
            let add = pb::MemberAddRequest { peer_ur_ls: vec![url.clone()], is_learner: true };
            client.cluster().member_add(add).await?;
            browser.open(&format!("{}/ui/", source.client_url(0)))?;
            for text in ["has not started yet", "learner", &url] {
                browser.until_text(".member.unreached", text)?;
            }

            source.kill(0);
            browser.open(&format!("{}/ui/", copy.client_url(0)))?;
            browser.until_text(".notice.bad", "The source does not answer")
        });
    }

    #[test]
    fn user_logs_in_and_sees_only_readable_keys_even_without_the_gateway() {
        require(Browser::find());
        run(async {
            let slow = "--warning-unary-request-duration=1ns";
            let cluster = start(1, &["--bcrypt-cost=4", "--enable-grpc-gateway=false", slow])?;
            let client = cluster.client(cluster.leader().await?)?;
            client.put("/app/open", "v").await?;
            client.put("/hidden/key", "v").await?;
            add_users(&client).await?;
            let mut browser = Browser::start()?;
            browser.open(&format!("{}/ui/#keys?prefix=/", cluster.client_url(0)))?;
            let hides = "!document.querySelector('main').textContent.includes('hidden')";

            browser.fill("#user", "alice")?;
            let statuses = "Promise.all(['overview', 'timeline', 'delays', 'keys', 'history', \
                'usage', 'changes']\
                .map((name) => import('./js/api.js').then((api) => api.call(name)))\
                .map((answer) => answer.catch((refusal) => refusal.needsLogin)))";
            ensure!(browser.value(statuses)? == json!([true; 7].to_vec()), "a call needs no login");
            browser.fill("#password", "wrong")?;
            browser.enter("#login button", "Log in")?;
            browser.until_text("#login-error", "invalid user ID or password")?;
            browser.fill("#password", "alice's secret")?;
            browser.enter("#login button", "Log in")?;
            browser.until_text(".key-list a", "app/")?;
            ensure!(browser.value(hides)? == true, "the list has a key that alice may not read");

            browser.enter("#tabs a", "Clients")?;
            browser.until_text("td", "/app/open")?;
            ensure!(browser.value(hides)? == true, "a slow request has such a key");
            browser.enter("#tabs a", "Storage")?;
            browser.enter(".choices a", "/app/")?;
            browser.until_text("td a", "open")?;
            browser.value("location.hash = 'keys?key=/hidden/key'")?;
            browser.until_text(".key-detail", "permission denied")?;

            browser.enter("#log-out", "Log out")?;
            browser.until_text("#login", "Authentication is on")?;
            browser.until("sessionStorage.getItem('token') === null")
        });
    }
}
