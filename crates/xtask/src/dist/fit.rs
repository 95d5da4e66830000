//! Measures how well the compiler profile fits a build.
//!
//! LLVM uses the counts of a function if its symbol and its control flow are the same as when they
//! were recorded. It warns about a changed control flow, but not about a symbol that is gone.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Bound;

use super::bitcode::Unit;
use super::profdata::Function;

/// Number of functions with the highest counts that are checked. Each has the same weight, so that
/// one hot loop neither fails the check nor hides the others.
const HOT_FUNCTIONS: usize = 500;
/// Lowest share of them that must fit, in percent. Edits cost a few; another compiler, version or
/// dependency renames whole crates.
const PERCENT_MIN: usize = 90;

/// What became of the hottest functions of the profile.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Fit {
    /// Number of functions whose counts the compiler used.
    used: usize,
    /// Number of functions with another control flow.
    changed: usize,
    /// Number of functions whose symbols the build does not have.
    missing: usize,
}

impl Fit {
    /// Looks for the hottest `functions` in the `units` of a build. `mismatches` are the symbols
    /// about which LLVM warned.
    pub(super) fn measure(
        mut functions: Vec<Function>,
        units: &[Unit],
        mismatches: &[String],
    ) -> Fit {
        // Rust's mangled symbols begin with `_`. The others say nothing about the fit.
        functions.retain(|function| function.symbol.starts_with('_'));
        functions.sort_by_key(|function| Reverse(function.count));
        functions.truncate(HOT_FUNCTIONS);
        let wanted = functions.iter().map(|function| function.symbol.as_str()).collect();
        let found: Vec<_> = units.iter().map(|unit| (unit, occurring(&wanted, unit))).collect();
        let mut fit = Fit::default();
        for function in &functions {
            let is_there = found.iter().any(|(unit, symbols)| {
                function.unit.as_ref().is_none_or(|name| *name == unit.name)
                    && symbols.contains(function.symbol.as_str())
            });
            match (is_there, mismatches.contains(&function.symbol)) {
                (false, _) => fit.missing += 1,
                (true, true) => fit.changed += 1,
                (true, false) => fit.used += 1,
            }
        }
        fit
    }

    /// Returns whether the profile is still useful.
    pub(super) fn is_enough(&self) -> bool {
        self.used > 0 && self.used * 100 >= self.all() * PERCENT_MIN
    }

    fn all(&self) -> usize {
        self.used + self.changed + self.missing
    }
}

impl fmt::Display for Fit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Fit { used, changed, missing }, all) = (self, self.all());
        write!(
            f,
            "the compiler used {used} of its {all} hottest functions ({changed} changed, {missing} \
             missing; {PERCENT_MIN} % are required)"
        )
    }
}

/// Returns those of the `wanted` symbols that a unit has.
fn occurring<'a>(wanted: &BTreeSet<&'a str>, unit: &Unit) -> BTreeSet<&'a str> {
    let symbol_at = |(at, _)| {
        let rest: &str = &unit.symbols[at..];
        // A symbol with which the rest begins is the last one that sorts before it.
        let symbol =
            wanted.range::<str, _>((Bound::Unbounded, Bound::Included(rest))).next_back()?;
        rest.starts_with(symbol).then_some(*symbol)
    };
    unit.symbols.match_indices('_').filter_map(symbol_at).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn function(unit: Option<&str>, symbol: &str, count: u64) -> Function {
        Function { unit: unit.map(str::to_owned), symbol: symbol.to_owned(), count }
    }

    fn unit(name: &str, symbols: &str) -> Unit {
        Unit { name: name.to_owned(), symbols: symbols.to_owned() }
    }

    #[test]
    fn function_must_be_unchanged_and_a_private_one_in_its_own_unit() {
        let functions = vec![
            function(None, "_ZN3putE", 5),
            function(None, "_ZN7changedE", 5),
            function(None, "_ZN4goneE", 5),
            function(Some("raft.1"), "_ZN4stepE", 5),
            function(Some("store.1"), "_ZN4stepE", 5),
        ];
        let units =
            [unit("raft.1", "main_ZN4stepE_ZN3putE"), unit("store.2", "_ZN7changedE_ZN4stepE")];
        let fit = Fit::measure(functions, &units, &["_ZN7changedE".to_owned()]);
        assert_eq!(fit, Fit { used: 2, changed: 1, missing: 2 });
    }

    #[test]
    fn cold_functions_do_not_count() {
        let mut functions = vec![function(None, "_ZN4coldE", 1); HOT_FUNCTIONS];
        functions.extend(vec![function(None, "_ZN3hotE", 2); HOT_FUNCTIONS]);
        let fit = Fit::measure(functions, &[unit("raft.1", "_ZN3hotE")], &[]);
        assert_eq!(fit, Fit { used: HOT_FUNCTIONS, changed: 0, missing: 0 });
    }

    #[test]
    fn a_tenth_may_be_lost_and_an_empty_profile_does_not_fit() {
        assert!(Fit { used: 450, changed: 20, missing: 30 }.is_enough());
        assert!(!Fit { used: 449, changed: 21, missing: 30 }.is_enough());
        assert!(!Fit::default().is_enough());
    }
}
