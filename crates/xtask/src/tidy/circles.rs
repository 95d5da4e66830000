//! Rule against circles between the top-level modules of a crate.

use std::collections::{BTreeSet, VecDeque};

use super::imports::{self, Graph, Location};
use super::{Finding, Tree};

/// How many locations a finding shows for each edge.
const LOCATIONS_SHOWN: usize = 3;

/// Checks that no top-level module of a library or program uses itself through others. Reports the
/// shortest circle through each module.
pub(super) fn none(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    let roots = tree.crates.iter().flat_map(|member| member.library.iter().chain(&member.programs));
    for root in roots.filter_map(|root| tree.file(root)) {
        match imports::graph(tree, root) {
            Ok(graph) => {
                let circles: BTreeSet<Vec<&str>> =
                    graph.keys().filter_map(|module| shortest_circle(&graph, module)).collect();
                findings.extend(circles.iter().map(|circle| finding(&graph, circle)));
            }
            Err(unreadable) => findings.extend(unreadable),
        }
    }
    findings
}

/// Returns the modules of the shortest circle through `start`, from the alphabetically first.
fn shortest_circle<'g>(graph: &'g Graph<'_>, start: &'g str) -> Option<Vec<&'g str>> {
    let mut visited = BTreeSet::new();
    let mut paths = VecDeque::from([vec![start]]);
    while let Some(mut path) = paths.pop_front() {
        for next in graph.get(*path.last()?).into_iter().flat_map(|uses| uses.keys()) {
            if next == start {
                let first = (0..path.len()).min_by_key(|index| path[*index])?;
                path.rotate_left(first);
                return Some(path);
            }
            if visited.insert(next) {
                paths.push_back([path.as_slice(), &[next.as_str()]].concat());
            }
        }
    }
    None
}

fn finding(graph: &Graph<'_>, circle: &[&str]) -> Finding {
    let next = circle.iter().cycle().skip(1);
    let edges: Vec<_> =
        circle.iter().zip(next).map(|(user, used)| (user, used, &graph[*user][*used])).collect();
    let described: Vec<String> = edges
        .iter()
        .map(|(user, used, locations)| format!("`{user}` uses `{used}` ({})", list(locations)))
        .collect();
    let (path, line) = edges[0].2.first().expect("an edge has a location");
    Finding::at(
        path,
        *line,
        "no circle between modules",
        format!("that {}", described.join(", ")),
        "move the shared items to a module below these, or the user to one above",
    )
}

fn list(locations: &BTreeSet<Location<'_>>) -> String {
    let shown = locations.iter().take(LOCATIONS_SHOWN).map(|(path, line)| format!("{path}:{line}"));
    let shown = shown.collect::<Vec<_>>().join(", ");
    match locations.len().saturating_sub(LOCATIONS_SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::dependencies::tests::member;
    use super::*;

    fn found(root: &str) -> Vec<String> {
        let mut tree = Tree::of(&[("crates/x/src/lib.rs", root)]);
        tree.crates = vec![member("x", &[])];
        let shorten = |finding: &Finding| finding.found.replace("crates/x/src/", "");
        none(&tree).iter().map(shorten).collect()
    }

    #[test]
    fn layers_pass() {
        let root = "mod a { use crate::{b, c}; }\nmod b { use crate::c; }\nmod c {}";
        assert_eq!(found(root), [""; 0]);
    }

    #[test]
    fn circle_is_reported_once_with_each_edge() {
        let root = "mod a { use crate::c; }\nmod b { use crate::a; }\nmod c { use crate::b; }\n\
                    mod above { use crate::a; }";
        assert_eq!(
            found(root),
            ["that `a` uses `c` (lib.rs:1), `c` uses `b` (lib.rs:3), `b` uses `a` (lib.rs:2)"]
        );
    }

    #[test]
    fn circles_that_share_a_module_are_both_reported() {
        let root = "mod a { use crate::{b, c}; }\nmod b { use crate::a; }\n\
                    mod c { use crate::a::A;\nuse crate::a::B;\nuse crate::a::C;\n\
                    use crate::a::D; }";
        assert_eq!(
            found(root),
            [
                "that `a` uses `b` (lib.rs:1), `b` uses `a` (lib.rs:2)",
                "that `a` uses `c` (lib.rs:1), `c` uses `a` (lib.rs:3, lib.rs:4, lib.rs:5 and 1 \
                 more)"
            ]
        );
    }
}
