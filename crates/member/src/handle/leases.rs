//! Requests about leases.

use replica::{Event, LeaseTtl, Replica, Reply, Unavailable};
use store::{Attached, LeaseKeys, LeaseTable};

use super::{Handle, unexpected};

/// Number of leases that the driver lists before it processes other events.
const LEASES_LISTED_AT_ONCE: usize = 5_000;

impl Handle {
    /// Renews a lease at the leader.
    ///
    /// # Errors
    ///
    /// If no leader answers in time.
    pub async fn lease_renew(&self, id: i64) -> Result<LeaseTtl, Unavailable> {
        let reply = self.ask(|ticket| Event::LeaseRenew { ticket, id }).await?;
        let Reply::LeaseRenewed(ttl) = reply else { return unexpected(&reply) };
        self.request_metrics().on_renewed(&ttl);
        Ok(ttl)
    }

    /// Gives leases their full time again, if this member leads.
    pub fn extend_leases(&self, ids: Vec<i64>) {
        self.shared.inbox.push(Event::LeasesExtended(ids));
    }

    /// Asks the leader for a lease's time to live. [`Handle::lease_keys`] returns its keys.
    ///
    /// # Errors
    ///
    /// If no leader answers in time.
    pub async fn lease_time_to_live(&self, id: i64) -> Result<LeaseTtl, Unavailable> {
        let reply = self.ask(|ticket| Event::LeaseTimeToLive { ticket, id }).await?;
        let Reply::LeaseTimeToLive(ttl) = reply else { return unexpected(&reply) };
        Ok(ttl)
    }

    /// Returns all leases that this member knows and, if it leads, their IDs in the order in which
    /// they expire.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn leases(&self) -> Result<(LeaseTable, Vec<i64>), Unavailable> {
        let leases = self.inspect(Replica::leases).await?;
        let mut order = Vec::new();
        let mut after = None;
        loop {
            // The driver processes other events between two parts.
            let part = self
                .inspect(move |replica| replica.leases_by_deadline(after, LEASES_LISTED_AT_ONCE));
            let part = part.await?;
            order.extend(part.iter().map(|(_, id)| *id));
            if part.len() < LEASES_LISTED_AT_ONCE {
                return Ok((leases, order));
            }
            after = part.last().copied();
        }
    }

    /// Returns all leases that this member knows.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn lease_table(&self) -> Result<LeaseTable, Unavailable> {
        self.inspect(Replica::leases).await
    }

    /// Returns the keys that are attached to a lease, as this member knows them. Empty if there is
    /// no such lease.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn lease_keys(&self, id: i64) -> Result<LeaseKeys, Unavailable> {
        self.inspect(move |replica| replica.lease_keys(id)).await
    }

    /// Returns the keys of all leases, as this member knows them.
    ///
    /// # Errors
    ///
    /// Only if the member stops.
    pub async fn attached(&self) -> Result<Attached, Unavailable> {
        self.inspect(|replica| replica.attached().clone()).await
    }
}
