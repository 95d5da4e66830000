//! Builds the rows of the table of cases.

use super::{Case, FEW_ROUNDS, Part, Target, Tells, Tool, Work};

pub(super) const fn case(
    name: &'static str,
    title: &'static str,
    members: usize,
    work: Work,
) -> Case {
    Case { name, title, members, work, part: Part::Whole, has_tls: false, rounds_max: u64::MAX }
}

/// A run of the tool against the leader, with the usual number of connections.
pub(super) const fn tool(
    name: &'static str,
    title: &'static str,
    members: usize,
    clients: u32,
    words: &'static [&'static str],
    total: u64,
) -> Case {
    let connections = match clients {
        1 => 1,
        1000 => 100,
        _ => 10,
    };
    let tool = Tool {
        connections,
        clients,
        words,
        total: ("--total", total),
        each: 1,
        tells: Tells::RateAndLatency,
        target: Target::Leader,
    };
    case(name, title, members, Work::Tool(tool))
}

pub(super) const fn watch(
    name: &'static str,
    title: &'static str,
    members: usize,
    words: &'static [&'static str],
    puts: u64,
    watchers: u64,
) -> Case {
    let tool = Tool {
        connections: 10,
        clients: 10,
        words,
        total: ("--put-total", puts),
        each: watchers,
        tells: Tells::Rate,
        target: Target::Leader,
    };
    case(name, title, members, Work::Tool(tool))
}

/// A run of the tool without and with users.
pub(super) const fn users(
    name: &'static str,
    title: &'static str,
    words: &'static [&'static str],
    total: u64,
) -> Case {
    let mut case = few(tool(name, title, 3, 100, words, total));
    if let Work::Tool(tool) = case.work {
        case.work = Work::Users(tool);
    }
    case
}

pub(super) const fn follow(name: &'static str, title: &'static str, rate: u64) -> Case {
    few(case(name, title, 3, Work::Follow { rate, seconds: 20 }))
}

pub(super) const fn sweep(
    name: &'static str,
    title: &'static str,
    members: usize,
    words: &'static [&'static str],
    filled: bool,
) -> Case {
    few(case(name, title, members, Work::Sweep { words, filled }))
}

/// A case of three members with TLS under hard conditions.
pub(super) const fn hard(name: &'static str, title: &'static str, work: Work) -> Case {
    tls(few(case(name, title, 3, work)))
}

pub(super) const fn tls(case: Case) -> Case {
    Case { has_tls: true, ..case }
}

pub(super) const fn named(case: Case) -> Case {
    Case { part: Part::Named, rounds_max: 1, ..case }
}

pub(super) const fn backed_up(mut case: Case) -> Case {
    if let Work::Tool(tool) = case.work {
        case.work = Work::BackedUp(tool);
    }
    case
}

pub(super) const fn few(mut case: Case) -> Case {
    case.rounds_max = FEW_ROUNDS;
    case
}

/// Quick runs write fewer keys.
pub(super) const fn large(name: &'static str, title: &'static str, keys: u64) -> Case {
    let quick_keys = if keys > 50_000 { 50_000 } else { keys };
    case(name, title, 1, Work::Large { keys, quick_keys })
}

pub(super) const fn curve(case: Case) -> Case {
    let mut case = few(case);
    case.part = Part::Curve;
    case
}

pub(super) const fn quick(mut case: Case) -> Case {
    case.part = Part::Quick;
    case
}

pub(super) const fn tells(tells: Tells, mut case: Case) -> Case {
    if let Work::Tool(mut tool) = case.work {
        tool.tells = tells;
        case.work = Work::Tool(tool);
    }
    case
}

pub(super) const fn to_all(mut case: Case) -> Case {
    if let Work::Tool(mut tool) = case.work {
        tool.target = Target::All;
        case.work = Work::Tool(tool);
    }
    case
}
