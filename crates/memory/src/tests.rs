//! The shares add up, and the manual shows them.

use super::*;

fn limits() -> impl Iterator<Item = usize> {
    std::iter::successors(Some(LIMIT_MIN), |limit| Some(limit + limit / 97)).take(900)
}

#[test]
fn shares_fit_into_every_limit_from_the_smallest_on() {
    for limit in limits() {
        for is_machine in [false, true] {
            let plan = Plan::new(Inputs { is_machine, ..Inputs::container(limit) });
            let StoreShares { budget, index, whole, segment, unsaved, .. } = plan.store;
            assert!(plan.total() <= limit, "{plan:?}");
            assert!(index <= whole && 2 * segment <= unsaved && unsaved < budget, "{plan:?}");
            assert!(plan.evict_above < plan.short_above && plan.short_above < limit, "{plan:?}");
        }
    }
}

#[test]
fn index_may_take_a_third_of_the_limit_as_in_0_2_0() {
    for limit in limits() {
        assert!(limit / 3 - Plan::new(Inputs::container(limit)).store.index < 8, "{limit}");
    }
}

#[test]
fn a_higher_limit_never_takes_less_data() {
    let stores = limits().map(|limit| Plan::new(Inputs::container(limit)).store);
    assert!(stores.is_sorted_by(|a, b| a.index <= b.index && a.whole <= b.whole));
}

#[test]
fn budget_follows_the_flag_then_the_container_then_the_machine() {
    let budget = |budget, limit, is_machine| {
        Plan::new(Inputs { budget, is_machine, ..Inputs::container(limit) }).store.budget
    };
    assert_eq!(budget(Some(7), GIB, false), 7);
    assert_eq!(budget(None, 20 * GIB, false), 10 * GIB);
    assert_eq!(budget(None, 64 * GIB, true), 4 * GIB);
    assert_eq!(budget(None, 2 * GIB, true), GIB);
}

#[test]
fn settings_that_cannot_fit_show_in_the_total() {
    let usual = Inputs::container(LIMIT_MIN);
    for inputs in [
        Inputs { budget: Some(usize::MAX), ..usual },
        Inputs { message: 10 * MIB, ..usual },
        Inputs { limit: 0, ..usual },
    ] {
        assert!(inputs.limit < Plan::new(inputs).total(), "{inputs:?}");
    }
}

#[test]
fn advised_limit_is_the_first_that_ends_the_alarm() {
    let ends_at = |limit| Plan::new(Inputs::container(limit)).store.index / 10 * 9;
    for pinned in [100 * MIB, GIB, 50 * GIB] {
        let limit = limit_for(pinned);
        assert!((ends_at(limit - 64 * MIB)..ends_at(limit)).contains(&pinned), "{limit}");
    }
}

#[test]
fn manual_has_the_table_of_three_sizes() {
    let manual = include_str!("../../../docs/operating.md");
    for (name, limit) in [("256 MiB", LIMIT_MIN), ("1 GiB", GIB), ("4 GiB", 4 * GIB)] {
        let Plan { store, .. } = Plan::new(Inputs::container(limit));
        // A key of 60 bytes, with one change since the last compaction.
        let keys = store.index / 320;
        let millions = format!("{}.{:02}", keys / 1_000_000, keys / 10_000 % 100);
        let (index, budget) = (store.index / MIB, store.budget / MIB);
        let row = format!("| {name} | {index} MiB | {millions} million | {budget} MiB |");
        assert!(manual.contains(&row), "docs/operating.md lacks the row {row}");
    }
}
