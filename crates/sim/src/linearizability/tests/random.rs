//! Random histories.

use crate::linearizability::{Op, Operation};
use crate::rng::Random;

/// Parameters of a history.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mix {
    pub(super) operations: u64,
    /// Approximate number of operations that are pending at a time.
    pub(super) overlap: u64,
    /// Probability that an operation is never answered, in thousandths.
    pub(super) lost_permille: u32,
    /// Probability of a compare-and-swap, in thousandths.
    pub(super) cas_permille: u32,
}

impl Mix {
    pub(super) fn draw(random: &mut Random, operations_max: u64) -> Mix {
        Mix {
            operations: 1 + random.below(operations_max),
            overlap: 1 + random.below(30),
            lost_permille: [0, 100, 300][random.index(3)],
            cas_permille: [0, 200, 600][random.index(3)],
        }
    }
}

/// Executes operations on a real register, one every ten units of time. Each gets a random call
/// time before and return time after it takes effect.
pub(super) fn execute(random: &mut Random, mix: Mix) -> Vec<Operation> {
    let mut value = None;
    let mut seen = vec![None];
    let mut history = Vec::new();
    for number in 1..=mix.operations {
        let effect = number * 10 + mix.overlap * 10;
        let call = effect - random.below(mix.overlap * 10);
        let is_lost = random.chance(mix.lost_permille);
        let takes_effect = !is_lost || random.chance(500);
        let op = if random.chance(mix.cas_permille) {
            let recent = seen.len() - 1 - random.index(2) % seen.len();
            let expect = if random.chance(700) { value } else { seen[recent] };
            let succeeds = expect == value;
            if takes_effect && succeeds {
                value = Some(number);
            }
            let succeeded = (!is_lost).then_some(succeeds);
            Op::Cas { expect, value: number, succeeded }
        } else if random.chance(500) {
            if takes_effect {
                value = Some(number);
            }
            Op::Write { value: number }
        } else {
            Op::Read { value }
        };
        seen.push(value);
        let ret = (!is_lost).then(|| effect + random.below(mix.overlap * 10));
        history.push(Operation { client: number, call, ret, key: 1, op });
    }
    history
}

/// Changes what one client saw.
pub(super) fn mutate(random: &mut Random, history: &[Operation]) -> Vec<Operation> {
    let mut mutated = history.to_vec();
    let values = history.len() as u64;
    let place = random.index(history.len());
    let other = Some(1 + random.below(values));
    match &mut mutated[place].op {
        Op::Read { value } => *value = other,
        Op::Cas { expect, succeeded: Some(true), .. } if other.is_some_and(|v| v % 2 == 0) => {
            *expect = other;
        }
        Op::Cas { succeeded: Some(succeeded), .. } => *succeeded = !*succeeded,
        Op::Cas { expect, succeeded: None, .. } => *expect = other,
        Op::Write { .. } => mutated[place].ret = Some(mutated[place].call),
    }
    mutated
}

/// Replaces what all clients saw by random values.
pub(super) fn scramble(random: &mut Random, history: &[Operation]) -> Vec<Operation> {
    let mut scrambled = history.to_vec();
    for operation in &mut scrambled {
        let any = random.below(history.len() as u64 + 1);
        let any = (any > 0).then_some(any);
        match &mut operation.op {
            Op::Read { value } => *value = any,
            Op::Cas { expect, succeeded, .. } => {
                *expect = any;
                if let Some(succeeded) = succeeded {
                    *succeeded = random.chance(500);
                }
            }
            Op::Write { .. } => {}
        }
    }
    scrambled
}
