//! The seed that last found each planted bug. The gate tries it first, which saves most searches.
//!
//! A change of the simulator or of the product can make a seed miss its bug. The gate then
//! searches as usual, which only takes longer.

use std::collections::BTreeMap;

use anyhow::{Context, Result};

use crate::mutants::format::Mutant;
use crate::mutants::hunt::{Outcome, Results};
use crate::workspace::Workspace;

const FILE: &str = "crates/sim/mutants/seeds.json";

/// Seeds by the names of the bugs.
pub(super) type Seeds = BTreeMap<String, u64>;

pub(super) fn read(workspace: &Workspace) -> Result<Seeds> {
    let text = std::fs::read_to_string(workspace.root.join(FILE));
    let text = text.with_context(|| format!("cannot read {FILE}"))?;
    serde_json::from_str(&text).with_context(|| format!("cannot parse {FILE}"))
}

pub(super) fn write(workspace: &Workspace, seeds: &Seeds) -> Result<()> {
    let text = format!("{}\n", serde_json::to_string_pretty(seeds)?);
    std::fs::write(workspace.root.join(FILE), text).with_context(|| format!("cannot write {FILE}"))
}

/// Returns the seeds at which the searches from the first start have ended.
pub(super) fn of(mutants: &[Mutant], results: &Results, start: u64) -> Seeds {
    let found = results.iter().filter_map(|(at, outcomes)| match outcomes.first()? {
        Outcome::Found { seeds, .. } => Some((mutants[*at].name.clone(), start + seeds - 1)),
        Outcome::Survived | Outcome::Broken(_) => None,
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_is_the_last_one_of_a_search_that_found_its_bug() {
        let text =
            "what: A.\nsource: b\n\nfile: crates/a/src/a.rs\nkind: expr\nbefore: x\nafter: y\n";
        let mutants =
            ["a.mutant", "b.mutant"].map(|path| crate::mutants::read(path, text).unwrap());
        let found = Outcome::Found { seeds: 3, oracle: String::new(), text: String::new() };
        let results = Results::from([(0, vec![Outcome::Survived]), (1, vec![found])]);
        assert_eq!(of(&mutants, &results, 100), Seeds::from([("b".to_owned(), 102)]));
    }
}
