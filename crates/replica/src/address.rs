//! Decides whether a process is the member whose data it has, or runs on a copy of that data.
//!
//! A copy has the same IDs and certificates. What it lacks is the address: calls to the peer URLs
//! in the member list do not reach it. So a process that has started takes part only when a peer
//! has called it. Until then it only asks its peers to call.
//!
//! Some members cannot be called: a firewall may be open in one direction, and a name may be
//! missing in DNS. They are believed if their settings name the listed URLs.

/// What a process knows about its address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AddressFacts {
    /// Whether a peer has called this process at a listed URL.
    pub is_called: bool,
    /// Whether a peer has called an earlier process with this data.
    pub was_called: bool,
    /// Whether a peer answers this process's requests to be called.
    pub is_answered: bool,
    /// Whether a peer has answered one since this process started.
    pub was_answered: bool,
    /// Whether it advertises the URLs that the member list has for it.
    pub is_listed: bool,
    /// Whether the member list has no other member.
    pub is_alone: bool,
    /// Whether none of the names in the listed URLs can be resolved.
    pub is_unresolved: bool,
    /// Whether it runs in a pod that the operator manages, and advertises the pod's name. DNS
    /// follows a pod only after some time, but no other pod has that name.
    pub is_pod: bool,
}

impl AddressFacts {
    /// Returns whether the process may exchange messages with peers.
    #[must_use]
    pub fn is_member(self) -> bool {
        let may_be_unreachable = !self.was_called || self.is_unresolved || self.is_pod;
        self.is_called || (self.is_listed && may_be_unreachable) || (self.is_alone && !self.is_pod)
    }

    /// Returns whether the process may campaign. A sole voter must not wait for a call, because its
    /// learners may be down. But a peer that answers and does not call shows that this is a copy.
    /// So does another name for a pod, whose copy would grow with the address of the original.
    #[must_use]
    pub fn may_campaign(self) -> bool {
        let is_copy = self.is_pod || self.is_answered || (self.was_answered && !self.is_listed);
        self.is_member() || !is_copy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_is_the_member_if_it_is_called_or_may_be_unreachable() {
        let elsewhere = AddressFacts { was_called: true, ..AddressFacts::default() };
        let listed = AddressFacts { is_listed: true, ..elsewhere };
        for (facts, is_member, may_campaign) in [
            (elsewhere, false, true),
            (AddressFacts { was_called: false, ..elsewhere }, false, true),
            (AddressFacts { is_unresolved: true, ..elsewhere }, false, true),
            (AddressFacts { is_called: true, ..elsewhere }, true, true),
            (AddressFacts { is_alone: true, ..elsewhere }, true, true),
            (AddressFacts { is_alone: true, is_pod: true, ..elsewhere }, false, false),
            (AddressFacts { was_answered: true, ..elsewhere }, false, false),
            (AddressFacts { was_answered: true, ..listed }, false, true),
            (AddressFacts { is_answered: true, ..listed }, false, false),
            (listed, false, true),
            (AddressFacts { was_called: false, ..listed }, true, true),
            (AddressFacts { is_unresolved: true, ..listed }, true, true),
            (AddressFacts { is_pod: true, ..listed }, true, true),
        ] {
            assert_eq!(
                (facts.is_member(), facts.may_campaign()),
                (is_member, may_campaign),
                "{facts:?}"
            );
        }
    }
}
