//! The warnings of a promotion.

use client::takeover::Takeover;
use follow_core::{CallError, Source as _, World as _};
use futures_util::future::select_ok;
use tokio::time::timeout;

use crate::Mirror;
use crate::source_clients::{PATIENCE, page};

/// The watchers of this cluster itself: only its leader has one.
const OWN_WATCHERS: f64 = 1.0;

impl Mirror {
    /// Returns the first answer of any member of the source.
    async fn ask_any<T, F>(&self, ask: impl Fn(usize) -> F) -> Option<T>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let asked = (0..self.urls().count()).map(|at| Box::pin(ask(at)));
        let first = select_ok(Vec::from_iter(asked));
        Some(timeout(PATIENCE, first).await.ok()?.ok()?.0)
    }

    /// Asks the source for the number of its members.
    pub(crate) async fn count_members(&self) -> Option<usize> {
        let world = self.follower.world();
        let count = |at| async move {
            let source = world.connect(at).await?;
            source.log_in().await?;
            match source.members_len().await {
                // The token was that of an earlier connection.
                Err(CallError::Denied(_)) => source.log_in().await?,
                answer => return answer,
            }
            source.members_len().await
        };
        self.ask_any(count).await
    }

    /// Asks the source what would not come along, as if it had users. `None` without an answer.
    pub async fn survey(&self) -> Option<Takeover> {
        let world = self.follower.world();
        let ask = |at| async move {
            let source = world.connect(at).await?;
            let found = source.takeover().await;
            let root = page(&world.config, &world.config.urls[at], Takeover::V2_ROOT).await;
            Ok(Takeover {
                has_v2_keys: root.as_deref().is_some_and(Takeover::shows_v2_keys),
                ..found
            })
        };
        self.ask_any(ask).await
    }

    /// Returns the warnings of a [`Mirror::survey`]. Call it after the promotion or its check:
    /// only then has this cluster certainly copied the source's users.
    #[must_use]
    pub fn warn_of_losses(&self, survey: Option<Takeover>) -> Vec<String> {
        match survey {
            Some(found) if self.handle().published().auth.is_enabled() => found.warnings(),
            Some(Takeover { has_v2_keys, .. }) => {
                Takeover { has_v2_keys, ..Takeover::default() }.warnings()
            }
            None => vec![
                "the source did not answer in time, so its users and API v2 are unchecked"
                    .to_owned(),
            ],
        }
    }

    /// Returns warnings if other clients watch the members in `--follow`, or that is not known.
    /// After a promotion they would get no events, and no error either.
    pub async fn warn_of_watchers(&self) -> Vec<String> {
        let uses = self.uses().await;
        let mut warnings = Vec::new();
        let mut places = Vec::new();
        for (url, found) in self.urls().zip(&uses) {
            match found {
                Some(found) => places.push(format!("{} at {url}", found.watchers)),
                None => {
                    warnings.push(format!("{url}/metrics does not tell whether clients watch it"));
                }
            }
        }
        if let Some(len) = self.count_members().await.filter(|len| uses.len() < *len) {
            warnings.push(format!(
                "--follow does not list all {len} members, so watchers may be missed"
            ));
        }
        if OWN_WATCHERS < uses.iter().flatten().map(|it| it.watchers).sum() {
            let published = self.handle().published();
            let advice = if self.forwards(&published) && !published.auth.is_enabled() {
                "point them at this cluster first"
            } else {
                "move them right after the promotion; until then, this cluster refuses their \
                 writes and renewals"
            };
            warnings.push(format!(
                "clients still watch the source, and would get no more events: {advice} \
                 (watchers, with one of this cluster: {})",
                places.join(", ")
            ));
        }
        warnings
    }
}
