//! Reads the causes that released versions tell only as text. No other module may decide by a
//! text of ours. These texts are fixed, whatever today's messages say.

/// The marker with which the termination message of a damaged member begins. Kubernetes passes on
/// only this text, and operator 0.3.0 looks for the marker, so members still write it.
pub const DAMAGE_MARKER: &str = "its data is damaged: ";

/// Returns the details of the damage that a termination message reports. Several lines are the end
/// of a log, which Kubernetes may cut in the middle of a user's text.
#[must_use]
pub fn damage_in(termination_message: &str) -> Option<&str> {
    termination_message.strip_prefix(DAMAGE_MARKER).filter(|details| !details.contains('\n'))
}

/// Returns whether a problem is a full disk, as members and operators before 0.4.0 tell it.
#[must_use]
pub fn tells_of_full_disk(problem: &str) -> bool {
    problem.starts_with("the disk is full")
}

/// Returns whether a condition of operator 0.3.0 says that the log of the only member was deleted.
#[must_use]
pub fn tells_of_lost_log(message: &str) -> bool {
    message.contains("was deleted, and the data is lost when its process stops")
}

/// Returns whether a condition of an operator before 0.4.0 is about the alarm `NOSPACE`.
#[must_use]
pub fn tells_of_no_space(message: &str) -> bool {
    message.starts_with("the alarm NOSPACE")
}

/// Returns whether a promoted member says that its former source takes writes again.
#[must_use]
pub fn tells_of_two_stores(explanation: &str) -> bool {
    explanation.contains("the source takes writes again, so there are two stores")
}

/// Returns whether a promoted member says that its former source answers.
#[must_use]
pub fn tells_of_running_source(explanation: &str) -> bool {
    explanation.contains("the source still runs") || tells_of_two_stores(explanation)
}

/// Returns the pod that an operator before 0.4.0 asks the user to delete.
#[must_use]
pub fn pod_to_delete(message: &str) -> Option<&str> {
    message.split_once("waiting for you to delete pod ")?.1.split(' ').next()
}

/// Returns whether operator 0.1.0 says that missing members may return.
#[must_use]
pub fn tells_that_members_may_return(message: &str) -> bool {
    message.contains("name the pod in spec.lost")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_released_versions_are_understood() {
        assert_eq!(
            damage_in("its data is damaged: a checksum differs"),
            Some("a checksum differs")
        );
        assert_eq!(damage_in("its data is damaged: said a key\nthe next line"), None);
        assert_eq!(damage_in("cannot listen: its data is damaged: "), None);
        let supervised = "waiting for you to delete pod a-2 (spec.update.strategy is Supervised)";
        assert_eq!(pod_to_delete(supervised), Some("a-2"));
        assert_eq!(pod_to_delete("waiting for pod a-2 to run"), None);
        let texts = [
            "the disk is full: No space left on device (os error 28)",
            "the log of a-0 was deleted, and the data is lost when its process stops: run",
            "the alarm NOSPACE refuses writes: delete keys",
            "taint it with node.kubernetes.io/out-of-service, or name the pod in spec.lost",
        ];
        let readers = [
            tells_of_full_disk,
            tells_of_lost_log,
            tells_of_no_space,
            tells_that_members_may_return,
        ];
        for (reader, own) in readers.into_iter().zip(texts) {
            assert_eq!(Vec::from_iter(texts.into_iter().filter(|text| reader(text))), [own]);
        }
    }
}
