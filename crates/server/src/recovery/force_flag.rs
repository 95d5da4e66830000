//! Collects the facts by which [`ForceFacts`] decides about `--force-new-cluster`.
//!
//! The empty file `forced` in the member's directory says that its last start had the flag, and
//! `unforced` that it had not. Releases before 0.4.0 write neither, but leave the old data.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use member::peer::Dialer;
use replica::{FORCE_WAIT_SECONDS, ForceFacts, Forcing, Options};
use settings::{Config, Url};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::{force_new_cluster, survivors};
use crate::layout;

const FORCED: &str = "forced";
const UNFORCED: &str = "unforced";

/// Pause between two rounds of calls.
const PAUSE: Duration = Duration::from_millis(250);

fn was_set(data_dir: &Path) -> bool {
    let has = |name| layout::member_dir(data_dir).join(name).exists();
    has(FORCED) || (layout::has_earlier_data(data_dir) && !has(UNFORCED))
}

/// Records whether this start has the flag.
pub(crate) fn record(config: &Config) -> Result<()> {
    let dir = layout::member_dir(&config.data_dir);
    let write = || -> io::Result<()> {
        if config.cluster.force_new {
            File::create(dir.join(FORCED))?;
        } else if was_set(&config.data_dir) {
            File::create(dir.join(FORCED))?;
            fs::rename(dir.join(FORCED), dir.join(UNFORCED))?;
        } else {
            return Ok(());
        }
        File::open(&dir)?.sync_all()
    };
    write().with_context(|| format!("cannot write to {}", dir.display()))
}

/// Turns the member into a new cluster, unless the flag is needless or was left over.
pub(crate) async fn apply(config: &Config, dialer: &Dialer, options: Options) -> Result<()> {
    let (own, options) = force_new_cluster::read(options)?;
    let listed = survivors::urls_of(&own, own.identity.member_id);
    let mut facts = ForceFacts {
        is_repeated: was_set(&config.data_dir),
        is_listed: survivors::overlap(&listed, &config.urls.advertise_peer),
        ..survivors::facts(&own)
    };
    if facts.decide() == Forcing::Delayed {
        let seconds = FORCE_WAIT_SECONDS;
        warn!(seconds, "--force-new-cluster is repeated: waiting for the other members");
    }
    let deadline = Instant::now() + Duration::from_secs(FORCE_WAIT_SECONDS);
    while facts.decide() == Forcing::Delayed && Instant::now() < deadline {
        sleep(PAUSE).await;
        let others = own.membership.voters().filter(|voter| *voter != facts.id);
        let answering = survivors::answering(&own, dialer, others).await;
        facts.answering.extend(answering);
    }
    match facts.decide() {
        Forcing::Needless => {
            info!("--force-new-cluster has no effect: this is already the only member")
        }
        Forcing::Ignored => warn!(
            "--force-new-cluster is ignored, because the last start had it too: remove the flag. \
             To leave the cluster, run `holdfast recover`"
        ),
        Forcing::Delayed | Forcing::Forced => {
            let peer_urls = config.urls.advertise_peer.iter().map(Url::to_string).collect();
            force_new_cluster::force(&own, options, &config.name, peer_urls)?;
        }
    }
    Ok(())
}
