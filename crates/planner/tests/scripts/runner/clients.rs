//! Commands about `spec.clients`.

use k8s_openapi::jiff::SignedDuration;
use planner::observed::{Audience, ObservedClientSecret, ObservedLeaf, ObservedPki, Uid, Validity};

use super::ScriptRunner;

impl ScriptRunner {
    /// Returns a validity of 90 days that began `days` ago.
    fn validity(&self, days: i64) -> Validity {
        let not_before = self.observed.now - SignedDuration::from_hours(24 * days);
        Validity { not_before, not_after: not_before + SignedDuration::from_hours(24 * 90) }
    }

    fn leaf(&self, days: i64, is_by_newest: bool) -> ObservedLeaf {
        let validity = self.validity(days);
        ObservedLeaf { validity, is_by_newest, is_complete: true, is_bundle_shared: true }
    }

    /// Sets the authorities of clients: one, a second that was just `added`, or a second that has
    /// `renewed` the certificate of the members.
    pub(super) fn client_authority(&mut self, word: &str) {
        let count = if word == "settled" { 1 } else { 2 };
        let observed = ObservedPki {
            claims: Vec::new(),
            authorities: vec![self.validity(1); count],
            bundle_since: (word == "added").then_some(self.observed.now),
            is_owned: true,
            leaf: Some(self.leaf(1, word != "added")),
        };
        self.observed.certificates.insert(Audience::Client, observed);
    }

    /// Sets the state of a Secret.
    pub(super) fn client_secret(&mut self, name: &str, word: &str) {
        let own = |is_current, leaf| ObservedClientSecret::Own {
            uid: Uid("c".to_owned()),
            is_current,
            leaf,
        };
        let found = match word {
            "foreign" => ObservedClientSecret::Foreign,
            "authorities" => own(true, None),
            "valid" => own(true, Some(self.leaf(1, true))),
            "due" => own(true, Some(self.leaf(61, true))),
            "old-bundle" => own(false, Some(self.leaf(1, false))),
            "old-authority" => own(true, Some(self.leaf(1, false))),
            other => panic!("no such Secret: {other}"),
        };
        self.observed.clients.insert(name.to_owned(), found);
    }
}
