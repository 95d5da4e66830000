//! What the user agrees to.

use anyhow::{Context as _, Result, ensure};
use planner::crd::AdoptionSpec;

use crate::cluster::Cluster;
use crate::flags::Adopt;
use crate::output::{confirm, note};
use crate::text::paragraph;

pub(super) async fn take_over(
    flags: &Adopt,
    copy: &Cluster,
    spec: &AdoptionSpec,
    is_promoted: bool,
) -> Result<()> {
    let Adopt { source, name, .. } = flags;
    let services = spec.services.iter();
    let mut steps =
        Vec::from_iter(services.map(|it| format!("The Service {it} will point to {name}.")));
    if is_promoted {
        steps
            .push(format!("{source} is scaled to 0 if it took no writes. Its volume claims stay."));
    } else {
        steps.push(format!("{source} permanently stops taking writes."));
        steps.push(format!("{source} is scaled to 0. Its volume claims stay."));
    }
    steps.push(format!(
        "The DNS names of its pods will point to {name}. Clients that use these names wait for \
         DNS caches, often 30 s, so their leases can expire."
    ));
    steps.push(format!("The operator undoes later changes of {source} and its Services."));
    if copy.field("/protectMembership").is_none() && copy.status.adopted_source.is_none() {
        steps.push(format!(
            "{name} gets a rolling restart, which protects its membership from changes by others."
        ));
    }
    for (number, step) in (1..).zip(steps) {
        note(&paragraph(&format!("  {number}. "), &step));
    }
    ask(flags, "Take over?").await
}

pub(super) async fn stop_without_proof(flags: &Adopt) -> Result<()> {
    let text = format!(
        "{} is running again, and may have taken writes. It has its old volumes, which refuse \
         writes unless someone has disarmed their alarm or emptied them. These volumes are kept.",
        flags.source
    );
    note(&paragraph("", &text));
    ask(flags, "Stop it?").await
}

async fn ask(flags: &Adopt, question: &str) -> Result<()> {
    if !flags.yes {
        let answer = confirm(question, "yes").await?;
        ensure!(
            answer.context("there is no terminal to ask: add --yes to take over")?,
            "not confirmed: {} is unchanged; run the same command again to continue",
            flags.name
        );
    }
    Ok(())
}
