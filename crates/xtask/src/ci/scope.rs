//! Which of the expensive tests a run has, and with which seeds.

use std::fmt;

use anyhow::{Context, Result};
use clap::ValueEnum;

use crate::workspace::Workspace;

/// Slow steps that share their tools. The gate runs one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Group {
    /// etcd's own suites, and the process tests with client threads
    Etcd,
    /// Kubernetes' storage suite, and its validation of our definition
    Storage,
    /// Other clients and clouds, the browser, guides, and the planted bugs that tests must find
    Clients,
    /// More behaviours of the operator on Kubernetes
    Operator,
}

/// Which tests run, and with which seeds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Scope {
    /// Number from which all seeds follow, and the choice among the expensive tests.
    pub(super) sample: u32,
    /// Whether all expensive tests run.
    pub(super) is_full: bool,
}

impl Scope {
    /// Returns the group that the sample selects.
    pub(super) fn group(self) -> Group {
        let all = Group::value_variants();
        all[self.sample as usize % all.len()]
    }

    /// Returns the number that selects among the tests of a group. With the sample itself, a group
    /// would get the same half or quarter each time.
    pub(super) fn turn(self) -> usize {
        self.sample as usize / Group::value_variants().len()
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("no group is hidden").get_name())
    }
}

/// Returns the sample of the checked-out commit; 0 without git.
pub(super) fn sample_of_commit(workspace: &Workspace) -> Result<u32> {
    if workspace.is_clone() { sample_of(&workspace.git(&["rev-parse", "HEAD"])?) } else { Ok(0) }
}

/// Returns the first digits of a commit's hash.
fn sample_of(hash: &str) -> Result<u32> {
    let sample = hash.get(..4).and_then(|digits| u32::from_str_radix(digits, 16).ok());
    sample.with_context(|| format!("`{hash}` is not the hash of a commit"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sample_changes_with_the_commit() {
        assert_eq!(sample_of("b0c9229").unwrap(), 0xb0c9);
        assert_eq!(sample_of("985b12c").unwrap(), 0x985b);
    }

    #[test]
    fn group_gets_each_turn() {
        let scopes = (0..16).map(|sample| Scope { sample, is_full: false });
        let turns = scopes.filter(|scope| scope.group() == Group::Etcd).map(Scope::turn);
        assert_eq!(Vec::from_iter(turns), [0, 1, 2, 3]);
    }
}
