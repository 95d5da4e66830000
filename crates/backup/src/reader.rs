//! Reads a repository for commands and for members that begin with a backup. Its errors name the
//! next step.

use std::time::{Instant, SystemTime};

use backup_core::changes;
use backup_core::choice::{ChoiceError, Selector, Summary, choose};
use backup_core::clock::{Clock, Millis, Now, StoreTime, millis, since_1970};
use backup_core::file::{CHANGES, SNAPSHOTS};
use backup_core::history::{Shortfall, Wanted};
use backup_core::listing::{Depth, Listing};
use backup_core::pins::{self, Named, Pin};
use backup_core::restore::{Request, RestoreError, Restored, restore};
use backup_core::store::{ObjectStore, StoreError};
use backup_core::verify::{Extent, Verified, verify};
use settings::RepositoryConfig;
use store::{HistoryId, Record};
use thiserror::Error;

pub use crate::repository::Reading;
use crate::repository::Repository;

/// How many levels below a URL backups are searched for: those of the operator are two below.
const SEARCH_DEPTH: usize = 3;

/// Number of directories that this search lists at most.
const SEARCH_MAX: usize = 200;

/// Who reads the errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Somebody who has typed a command.
    Command,
    /// Somebody who has written a RaftCluster.
    Manifest,
}

/// Why nothing was read.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ReadError {
    /// The repository was listed, and there are no backups at its URL or below.
    #[error("there are no backups at {url}{}", as_next_sentence(.advice.as_deref()))]
    Empty {
        /// The URL.
        url: String,
        /// What may be the cause, and what to do.
        advice: Option<String>,
    },
    /// Anything else, with the remedy.
    #[error("{0}")]
    Failed(String),
}

fn as_next_sentence(text: Option<&str>) -> String {
    text.map(|text| format!(". {text}")).unwrap_or_default()
}

impl From<StoreError> for ReadError {
    fn from(error: StoreError) -> ReadError {
        ReadError::Failed(error.text)
    }
}

/// A repository that has been listed.
#[derive(Debug)]
pub struct Reader {
    repository: Repository,
    audience: Audience,
    /// What it holds.
    pub listing: Listing,
    /// The time of the listing, by the repository's clock if this machine's is wrong.
    pub now: Millis,
    /// Says so if it is.
    pub clock_warning: Option<String>,
    /// Sentences that are added to the error if there are no backups.
    pub advice_if_empty: Option<String>,
}

impl Reader {
    /// Lists a repository.
    ///
    /// # Errors
    ///
    /// If it cannot be listed.
    pub async fn open(
        config: &RepositoryConfig,
        depth: Depth,
        audience: Audience,
    ) -> Result<Reader, ReadError> {
        Ok(Reader::of(Repository::new(config), depth, audience).await?)
    }

    /// Does the same for a repository that may have a relay.
    ///
    /// # Errors
    ///
    /// If it cannot be listed.
    pub async fn of(
        repository: Repository,
        depth: Depth,
        audience: Audience,
    ) -> Result<Reader, StoreError> {
        let began = Instant::now();
        repository.keys()?;
        let time = repository.time().await?;
        let now = Now { wall: since_1970(SystemTime::now()), monotonic: millis(began.elapsed()) };
        let time = time.map(|time| StoreTime { time, asked: 0, answered: now.monotonic });
        let clock = Clock::new(now, time);
        let now = clock.time(now.monotonic);
        let listing = Listing::read(&repository, depth, now).await?;
        let clock_warning = clock.warning();
        Ok(Reader { repository, audience, listing, now, clock_warning, advice_if_empty: None })
    }

    /// Returns the repository.
    #[must_use]
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    /// Tells `observer` how far restores and verifications have come.
    pub fn observe(&mut self, observer: impl Fn(Reading) + Send + Sync + 'static) {
        self.repository.observer = Some(Box::new(observer));
    }

    /// Claims nothing that needs another key than those given. Does nothing if none is given.
    ///
    /// # Errors
    ///
    /// If the keys cannot be read.
    pub fn exclude_unreadable(&mut self) -> Result<(), ReadError> {
        let keys = self.repository.keys()?;
        for history in self.listing.histories.iter_mut().filter(|_| !keys.is_empty()) {
            history.exclude(|file| file.missing_key(&keys).is_some());
        }
        Ok(())
    }

    /// Returns all kept snapshots.
    ///
    /// # Errors
    ///
    /// If the repository cannot be read.
    pub async fn pins(&self) -> Result<Vec<Named>, ReadError> {
        let directories = self.listing.histories.iter().map(|history| history.directory).collect();
        Ok(pins::read_all(&self.repository, directories).await?)
    }

    /// Describes the kept snapshots of a history that cannot be restored, each with a remedy.
    #[must_use]
    pub fn broken(&self, pins: &[Named], history: HistoryId) -> Vec<String> {
        let (histories, keys) = (&self.listing.histories, self.repository.keys());
        let keys = keys.unwrap_or_default();
        let is_whole = |pin: &Pin| histories.iter().any(|one| one.can_restore(&pin.snapshot));
        let lacks_key = |pin: &Pin| {
            let mut files = histories.iter().flat_map(|one| one.files());
            files.any(|file| file.path == pin.snapshot && file.missing_key(&keys).is_some())
        };
        let describe = |named: &Named| {
            let problem = match &named.pin {
                None => return named.problem(),
                Some(pin) if is_whole(pin) => return None,
                Some(pin) if lacks_key(pin) => {
                    "needs another encryption key: add it to the key file"
                }
                Some(_) => "is gone or damaged: put its files back, or release it",
            };
            Some(format!("the named backup {} {problem}", named.name))
        };
        pins.iter().filter(|named| named.directory == history).filter_map(describe).collect()
    }

    /// Finds a kept snapshot by its name.
    ///
    /// # Errors
    ///
    /// If there is none, or several.
    pub async fn kept(&self, selector: Selector, name: &str) -> Result<Wanted, ReadError> {
        if let Err(error @ (ChoiceError::Empty | ChoiceError::Unknown(_))) =
            choose(&self.listing, selector, &Wanted::Latest)
        {
            return Err(self.explain(error.into()).await);
        }
        let heads = self.listing.histories.iter().filter(|history| selector.admits(history));
        let lineages: Vec<_> = heads.flat_map(|head| self.listing.lineage(head.id)).collect();
        let mut all = self.pins().await?;
        all.retain(|named| lineages.iter().any(|history| history.directory == named.directory));
        let described = |pins: Vec<&Named>| {
            let one = |named: &&Named| format!("{} in lineage {}", named.name, named.directory);
            pins.iter().map(one).collect::<Vec<_>>().join(", ")
        };
        let history = self.word("--history", "restore.history");
        Err(ReadError::Failed(match pins::matching(&all, name)[..] {
            [Named { pin: Some(pin), .. }] => {
                let wanted = Wanted::Snapshot(pin.snapshot.clone());
                let mut files = lineages.iter().flat_map(|history| history.files());
                if files.any(|file| file.path == pin.snapshot) {
                    return Ok(wanted);
                }
                let revision = self.word("--revision", "restore.revision");
                format!("the full backup {} is gone: try {revision} {}", pin.snapshot, pin.revision)
            }
            [named] => named.problem().unwrap_or_default(),
            [] if all.is_empty() => {
                "there are no named backups: restore to a point in time instead".to_owned()
            }
            [] => {
                format!("no backup is named {name}; there are {}", described(all.iter().collect()))
            }
            ref several => format!(
                "several backups are named {name}: {}; give the full name, or choose a lineage \
                 with {history}",
                described(several.to_vec())
            ),
        }))
    }

    /// Restores a state.
    ///
    /// # Errors
    ///
    /// If it cannot be restored.
    pub async fn restore(&self, request: &Request) -> Result<Restored, ReadError> {
        match restore(&self.repository, &self.listing, request).await {
            Ok(mut restored) => {
                restored.warnings.extend(self.clock_warning.clone());
                if self.listing.get(restored.history).is_some_and(|it| it.has_diverged) {
                    restored.warnings.push(format!(
                        "the last changes of lineage {} are from a member whose data differed \
                         from that of the majority",
                        restored.history
                    ));
                }
                Ok(restored)
            }
            Err(error) => Err(self.explain(error).await),
        }
    }

    /// Reads the changes since a time: see [`changes::read`].
    ///
    /// # Errors
    ///
    /// If the history is not clear, or a file cannot be read.
    pub async fn changes(
        &self,
        selector: Selector,
        since: Millis,
        visit: impl FnMut(&Record, Millis),
    ) -> Result<changes::Read, ReadError> {
        let history = match choose(&self.listing, selector, &Wanted::Latest) {
            Ok(id) => self.listing.get(id).expect("it was chosen from the listing"),
            Err(error) => return Err(self.explain(error.into()).await),
        };
        let predecessor = self.listing.lineage(history.id).get(1).map(|it| it.id);
        Ok(changes::read(&self.repository, history, predecessor, since, visit).await?)
    }

    /// Checks that a history can be restored.
    ///
    /// # Errors
    ///
    /// If it cannot, or a file is damaged.
    pub async fn verify(&self, selector: Selector, extent: Extent) -> Result<Verified, ReadError> {
        match verify(&self.repository, &self.listing, selector, extent).await {
            Ok(mut verified) => {
                // A pin that cannot be read proves no loss.
                let (unreadable, read): (Vec<_>, Vec<_>) =
                    self.pins().await?.into_iter().partition(|named| named.unreadable.is_some());
                let lineage = self.listing.lineage(verified.history);
                let problems = |pins: &[Named]| {
                    Vec::from_iter(lineage.iter().flat_map(|history| self.broken(pins, history.id)))
                };
                verified.warnings.extend(problems(&unreadable));
                match problems(&read).join("; ") {
                    problems if problems.is_empty() => Ok(verified),
                    problems => Err(ReadError::Failed(format!(
                        "the latest state can be restored, but {problems}"
                    ))),
                }
            }
            Err(RestoreError::Store(error)) if error.is_of_file() => {
                Err(ReadError::Failed(format!(
                    "{error}; store a new full backup with `holdfast backup create NAME`. If the \
                     cluster is lost, try `holdfast backup restore`: it uses other files where \
                     it can"
                )))
            }
            Err(RestoreError::Shortfall(shortfall, _)) => Err(ReadError::Failed(format!(
                "{shortfall}; a running leader soon stores a new full backup. `holdfast backup \
                 status` shows what can be restored until then"
            ))),
            Err(error) => Err(self.explain(error).await),
        }
    }

    /// Returns the URLs below this one that have backups.
    ///
    /// # Errors
    ///
    /// If the repository cannot be listed.
    pub async fn search_below(&self) -> Result<Vec<String>, ReadError> {
        let below = |above: &Repository, name: &String| above.below(name);
        let names = self.listing.other_directories.iter();
        let mut level: Vec<Repository> =
            names.filter_map(|name| below(&self.repository, name)).collect();
        let mut found = Vec::new();
        for _ in 0..SEARCH_DEPTH {
            let mut next = Vec::new();
            for repository in level.iter().take(SEARCH_MAX) {
                let names = repository.directories().await?;
                let is_history =
                    |name: &String| name.len() == 16 && u64::from_str_radix(name, 16).is_ok();
                if names.iter().any(is_history) {
                    found.push(repository.url());
                } else {
                    next.extend(names.iter().filter_map(|name| below(repository, name)));
                }
            }
            level = next;
        }
        Ok(found)
    }

    /// Returns the error for a repository without histories.
    pub async fn empty(&self) -> ReadError {
        let url = self.repository.url();
        if self.listing.other_directories.iter().any(|name| [SNAPSHOTS, CHANGES].contains(&&**name))
        {
            let text = format!("{url} is the directory of one lineage: give the URL of its parent");
            return ReadError::Failed(text);
        }
        match self.search_below().await {
            Ok(below) if below.is_empty() => {
                ReadError::Empty { url, advice: self.advice_if_empty.clone() }
            }
            Ok(below) => ReadError::Failed(format!(
                "there are no backups at {url}, but below it: give one of {}",
                below.join(", ")
            )),
            Err(error) => error,
        }
    }

    async fn explain(&self, error: RestoreError) -> ReadError {
        let history = self.word("--history", "restore.history");
        let remedy = match &error {
            RestoreError::Choice(ChoiceError::Empty) => return self.empty().await,
            RestoreError::Store(error) => return error.clone().into(),
            RestoreError::Choice(ChoiceError::Unknown(_)) => format!("choose one with {history}"),
            RestoreError::Choice(ChoiceError::Several(several)) => {
                format!("choose one with {history}, by its ID. {}", how_to_choose(several))
            }
            RestoreError::Shortfall(Shortfall::Loss { .. }, _) => {
                format!("to restore that, set {}", self.word("--accept-loss", "restore.acceptLoss"))
            }
            RestoreError::Shortfall(Shortfall::Ambiguous(..), _) => {
                format!("choose with {}", self.word("--revision", "restore.revision"))
            }
            RestoreError::Shortfall(Shortfall::Future(..), _) => {
                "check the time zone, or leave it out for the latest state".to_owned()
            }
            RestoreError::Shortfall(Shortfall::NoSnapshot | Shortfall::TooEarly(_), cause)
                if !cause.is_empty() =>
            {
                "put that file or its key back, or choose another point in time".to_owned()
            }
            RestoreError::Shortfall(Shortfall::NoSnapshot | Shortfall::TooEarly(_), _) => {
                "`holdfast backup status` shows what can be restored".to_owned()
            }
        };
        ReadError::Failed(format!("{error}; {remedy}"))
    }

    fn word(&self, flag: &'static str, field: &'static str) -> &'static str {
        match self.audience {
            Audience::Command => flag,
            Audience::Manifest => field,
        }
    }
}

/// Gives the facts by which to choose among histories. Neither the one that began last nor the one
/// that was written last is always right: only the user knows which cluster was given up.
fn how_to_choose(histories: &[Summary]) -> String {
    let last_by = |time: fn(&&Summary) -> Millis| {
        histories.iter().max_by_key(time).map(|history| history.id.to_string()).unwrap_or_default()
    };
    format!(
        "{} was written last, so its cluster ran last. {} began last, with a recovery, a restore, \
         a copy or a start with empty disks: do not take it if that was a mistake. To avoid this \
         choice in future, move the directory of the cluster that you have given up out of the \
         repository; see \"Two lineages in one repository\" in the manual",
        last_by(|history| history.until),
        last_by(|history| history.from),
    )
}
