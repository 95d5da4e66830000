//! Takes over the source's users and roles, which no watch reports.
//!
//! ```text
//!   off here:  is a call without rights served? ─ yes ─► done
//!                    │ no: turn authentication on here at once
//!   on here:   same auth revision? ─ yes ─► done
//!                    │ no
//!              list users and roles ─► do the differences explain the revision? ─ yes ─► done
//!                    │ no: a password may have changed, which only the database file shows
//!              read the file, and take only its users
//! ```
//!
//! etcd 3.4 does not tell its auth revision. There the listings are compared, and the file is read
//! when they differ, and from time to time.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use mvcc::{Blob, ScratchError};
use store::{Auth, EtcdDatabase, FollowChange, Listing, Permission};
use tracing::info;

use crate::copy::Download;
use crate::error::Error;
use crate::follower::{Follower, PIECE_BYTES};
use crate::link::Link;
use crate::world::{AuthStatus, Source, Support, World};

/// Time limit for listing all users and roles.
const LISTING_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of attempts at an update that conflicts with one by another member.
const ATTEMPTS_MAX: usize = 3;

/// How much is compared. More costs the source more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Care {
    /// What decides who may read keys now. Users do not matter while authentication is off.
    Rights,
    /// Users and roles in any case.
    Roles,
    /// Also the passwords of etcd 3.4.
    Passwords,
}

/// Whether revisions may be replayed while users are taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replay {
    /// No: it waits, or the source is frozen.
    Waits,
    /// Yes. Then a database file never turns authentication off, because etcd 3.4 may have turned
    /// it on again since, unnoticed.
    GoesOn,
}

impl<W: World> Follower<W> {
    /// Makes users and roles at least as new as the source's are now.
    pub(crate) async fn take_users(
        &self,
        link: &Link<W>,
        care: Care,
        replay: Replay,
    ) -> Result<(), Error> {
        for _ in 1..ATTEMPTS_MAX {
            match self.try_to_take_users(link, care, replay).await {
                Err(Error::Rejected(_)) => {}
                done => return done,
            }
        }
        self.try_to_take_users(link, care, replay).await
    }

    async fn try_to_take_users(
        &self,
        link: &Link<W>,
        mut care: Care,
        replay: Replay,
    ) -> Result<(), Error> {
        if !self.world.state().auth.is_enabled() {
            if !link.is_open().await? {
                self.close().await?;
                care = Care::Passwords;
            } else if care == Care::Rights {
                return Ok(());
            }
        }
        let ours = self.world.state().auth;
        let Some(theirs) = link.call("asking for users", || link.source.auth_status()).await?
        else {
            return self.take_users_without_revision(link, &ours, care, replay).await;
        };
        if theirs.revision < ours.revision() {
            // The member lags, and has sent only older keys. Or the source was restored.
            let why = || Error::Behind("the source has older users than this cluster".to_owned());
            return if care == Care::Rights { Ok(()) } else { Err(why()) };
        }
        if (theirs.revision, theirs.is_enabled) == (ours.revision(), ours.is_enabled()) {
            return Ok(());
        }
        if theirs.revision == ours.revision() {
            return self.update(&ours, &ours.at(theirs.revision, theirs.is_enabled)).await;
        }
        let listing = listing(link).await?;
        let listed = ours.with_listing(&listing);
        let is_stable =
            link.call("asking for users", || link.source.auth_status()).await? == Some(theirs);
        if is_stable && is_explained(&ours, &listing, theirs) {
            return self.update(&ours, &listed.at(theirs.revision, theirs.is_enabled)).await;
        }
        // Reading the file may take long, and rights that were taken away must not wait for it.
        if is_stable {
            self.update(&ours, &listed).await?;
        }
        self.take_users_from_file(link, replay).await
    }

    async fn take_users_without_revision(
        &self,
        link: &Link<W>,
        ours: &Auth,
        care: Care,
        replay: Replay,
    ) -> Result<(), Error> {
        if care == Care::Rights {
            return Ok(());
        }
        let needs_file = (care == Care::Passwords && ours.users().next().is_some())
            || listing(link).await? != ours.listing()
            || link.is_open().await? == ours.is_enabled();
        if needs_file { self.take_users_from_file(link, replay).await } else { Ok(()) }
    }

    async fn take_users_from_file(&self, link: &Link<W>, replay: Replay) -> Result<(), Error> {
        let before = self.world.state().auth;
        self.check_support()?;
        let file = self.download(link).await?.reader();
        let read = move || {
            let users = EtcdDatabase::open(&file).and_then(|database| database.users());
            file.check().map_err(|lost| users_unreadable(ScratchError::from(lost)))?;
            users.map_err(users_unreadable)
        };
        let theirs = self.world.compute(Box::new(read)).await?;
        // Another member may have taken over a listing meanwhile, which keeps the revision.
        let ours = self.world.state().auth.at(before.revision(), before.is_enabled());
        let is_enabled = theirs.is_enabled() || (replay == Replay::GoesOn && ours.is_enabled());
        self.update(&ours, &theirs.at(theirs.revision(), is_enabled)).await
    }

    /// Downloads the source's database file into temporary files.
    async fn download(&self, link: &Link<W>) -> Result<Blob, Error> {
        let (mut download, mut file) = (Download::begin(link).await?, Blob::default());
        while let Some(piece) = download.next(link).await? {
            file.push(&piece);
            let spill = self.world.spill();
            if spill.is_due(&file) {
                let relieve = move || spill.relieve_blob(&mut file).map(|()| file);
                file = self.world.compute(Box::new(relieve)).await.map_err(users_unreadable)?;
            }
        }
        Ok(file)
    }

    /// Turns authentication on, because it is on at the source. Its users may be unknown yet.
    pub(crate) async fn close(&self) -> Result<(), Error> {
        let state = self.world.state();
        if crate::forward::awaits_first_copy(&state.view, &state.auth, &state.follow)
            || !state.follow.is_active()
        {
            return Ok(());
        }
        self.update(&state.auth, &state.auth.at(state.auth.revision(), true)).await
    }

    async fn update(&self, ours: &Auth, theirs: &Auth) -> Result<(), Error> {
        let (revision, is_enabled) = (theirs.revision(), theirs.is_enabled());
        let (mut ours, theirs) = (ours.clone(), theirs.clone());
        if ours.revision() < revision {
            // A listing keeps the revision, so one that has timed out may still be applied. The
            // difference must undo it, because nothing is compared once the revisions are equal.
            self.check_support()?;
            self.propose(FollowChange::Users(ours.empty_update().encode())).await??;
            ours = self.world.state().auth.at(ours.revision(), ours.is_enabled());
        }
        let Some(update) =
            self.world.compute(Box::new(move || Some(ours.update_to(&theirs)?.encode()))).await
        else {
            return Ok(());
        };
        self.check_support()?;
        if PIECE_BYTES < update.len() {
            return Err(Error::Behind("many users or roles have changed at the source".to_owned()));
        }
        self.propose(FollowChange::Users(update)).await??;
        info!(revision, is_enabled, "took over the users and roles of the source");
        Ok(())
    }

    fn check_support(&self) -> Result<(), Error> {
        let why =
            "users have changed at the source, and a member of 0.1.0 needs a whole copy for that";
        if self.world.support() == Support::Users {
            Ok(())
        } else {
            Err(Error::Behind(why.to_owned()))
        }
    }
}

fn users_unreadable(cause: impl Display) -> Error {
    Error::NotNow(format!("the source's users cannot be read: {cause}"))
}

async fn listing<W: World>(link: &Link<W>) -> Result<Listing, Error> {
    link.call_within("listing users", LISTING_TIMEOUT, || link.source.listing()).await
}

/// Returns whether all changes up to a revision show in the listing, so that none was to a
/// password.
///
/// Each addition takes a change of its own. Removals count as one together, because deleting a role
/// removes many grants at once. Turning authentication off explains nothing, because it may be on
/// here as a precaution.
fn is_explained(ours: &Auth, after: &Listing, theirs: AuthStatus) -> bool {
    let before = ours.listing();
    let (grants_before, grants_after) = (grants(&before), grants(after));
    let (ranges_before, ranges_after) = (ranges(&before), ranges(after));
    let added = after.roles.keys().filter(|role| !before.roles.contains_key(*role)).count()
        + grants_after.difference(&grants_before).count()
        + ranges_after.difference(&ranges_before).count();
    let is_replaced = |(role, key, end, _): &Range<'_>| {
        ranges_after.range((*role, *key, *end, 0)..=(*role, *key, *end, u8::MAX)).next().is_some()
    };
    let has_removed = before.users.keys().any(|user| !after.users.contains_key(user))
        || before.roles.keys().any(|role| !after.roles.contains_key(role))
        || !grants_before.is_subset(&grants_after)
        || !ranges_before.iter().all(is_replaced);
    let changes = added + usize::from(has_removed);
    let has_new_user = after.users.keys().any(|user| !before.users.contains_key(user));
    !has_new_user && ours.revision() + changes as u64 == theirs.revision
}

/// A permission of a role: name, key, end and kind.
type Range<'l> = (&'l str, &'l [u8], &'l [u8], u8);

fn ranges<'l>(listing: &'l Listing) -> BTreeSet<Range<'l>> {
    let range =
        |role: &'l str, one: &'l Permission| (role, &*one.key, &*one.range_end, one.kind as u8);
    let roles = listing.roles.iter();
    roles.flat_map(|(role, all)| all.iter().map(move |one| range(role, one))).collect()
}

/// Returns all pairs of a user and one of its roles.
fn grants(listing: &Listing) -> BTreeSet<(&str, &str)> {
    let users = listing.users.iter();
    users.flat_map(|(user, roles)| roles.iter().map(|role| (&**user, &**role))).collect()
}
