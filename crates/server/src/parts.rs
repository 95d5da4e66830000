//! The parts of a member that has started.

use std::sync::Arc;

use anyhow::Result;
use backup::Backup;
use backup::scratch::TemporaryFiles;
use follow::Mirror;
use member::Handle;
use services::CatchUp;
use settings::Config;

/// The member and the optional tasks that work beside it. Services, health checks and the metrics
/// page get them from here, so that the member itself knows neither backups nor following.
#[derive(Clone, Debug)]
pub(crate) struct Parts {
    pub(crate) handle: Handle,
    pub(crate) catch_up: Arc<CatchUp>,
    /// The task that follows another cluster, with `--follow`.
    pub(crate) mirror: Option<Arc<Mirror>>,
    /// The task that stores backups, with `--backup-url`.
    pub(crate) backup: Option<Arc<Backup>>,
}

impl Parts {
    /// Starts the tasks that the settings ask for.
    pub(crate) fn start(config: &Config, handle: Handle) -> Result<Parts> {
        member::background::start(config, &handle);
        let mirror = config.follow.as_ref().map(|follow| {
            let remedy = "the leader needs free space of the size of the source's database there";
            Mirror::start(follow, &handle, TemporaryFiles::new(&config.data_dir, remedy).spill())
        });
        let backup = config.backup.as_ref().map(|backup| Backup::start(backup, &handle));
        let catch_up = CatchUp::start(handle.clone(), config.cluster.requires_catch_up);
        Ok(Parts { handle, catch_up, mirror, backup: backup.transpose()? })
    }
}
