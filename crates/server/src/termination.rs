//! Tells Kubernetes why this member has failed. The operator reads that in the pod's status.

use std::fs::OpenOptions;
use std::io::Write as _;

use etcd_api::DAMAGE_MARKER;
use replica::Fault;

/// Kubernetes mounts this file into every container. Elsewhere it does not exist.
const PATH: &str = "/dev/termination-log";

/// Records an error that ends the member.
pub(crate) fn report(error: &anyhow::Error) {
    write(&message(error));
}

/// Records that the member's data is damaged in this way.
pub(crate) fn report_damage(what: &str) {
    write(&format!("{DAMAGE_MARKER}{what}"));
}

fn message(error: &anyhow::Error) -> String {
    let mut faults = error.chain().filter_map(|cause| cause.downcast_ref::<Fault>());
    match faults.find(|fault| fault.needs_replacement()) {
        Some(fault) => format!("{DAMAGE_MARKER}{}", fault.with_causes()),
        None => format!("{error:#}"),
    }
}

fn write(message: &str) {
    if let Ok(mut file) = OpenOptions::new().write(true).truncate(true).open(PATH)
        && let Err(error) = file.write_all(settings::escaped(message).as_bytes())
    {
        tracing::warn!(%error, "cannot write the termination message");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_damage_is_reported_as_damage() {
        let of = |fault: Fault| message(&anyhow::Error::new(fault).context("cannot open"));
        let lost = of(Fault::Incomplete { dir: "d".into(), found: "no log".to_owned() });
        assert!(lost.starts_with("its data is damaged: d holds no log"), "{lost}");
        let other = of(Fault::HasSegments("d".into()));
        assert!(other.starts_with("cannot open: d has the storage format"), "{other}");
    }
}
