//! Chooses faults and their times. Both simulators use it, each with its own classes of faults.

use std::fmt::Display;

use crate::rng::Random;

/// The classes of faults of one simulator.
pub trait FaultClass: Copy + Ord + Display + 'static {
    /// Each class with its maximum weight, which is 0 if it is not injected at a certain time.
    const WEIGHTS_MAX: &[(Self, u64)];
}

/// Declares the enum `Fault`. Each row has a variant, its name on the command line, its maximum
/// weight and its description.
macro_rules! faults {
    ($($name:ident $word:literal $weight_max:literal $text:literal,)*) => {
        /// A class of faults.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Fault {
            $(#[doc = $text] $name,)*
        }

        impl Fault {
            /// All faults.
            pub const ALL: &[Fault] = &[$(Fault::$name,)*];

            /// Returns the name of the fault on the command line.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Fault::$name => $word,)* }
            }
        }

        impl $crate::nemesis::FaultClass for Fault {
            const WEIGHTS_MAX: &[(Fault, u64)] = &[$((Fault::$name, $weight_max),)*];
        }

        impl std::fmt::Display for Fault {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.word())
            }
        }
    };
}

pub(crate) use faults;

/// Options of the injected faults. Times are in microseconds, probabilities in thousandths.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NemesisOptions<F> {
    /// Mean time between two faults.
    pub interval: u64,
    /// Mean duration of a fault.
    pub duration: u64,
    /// Probability that a fault strikes the leader instead of a random member.
    pub leaders: u32,
    /// Weight of each fault in the random choice; 0 for never.
    pub weights: Vec<(u32, F)>,
}

impl<F: FaultClass> NemesisOptions<F> {
    /// Draws the options. Each class of faults is on with the probability `chance`.
    pub(crate) fn draw(random: &mut Random, election: u64, chance: u32) -> NemesisOptions<F> {
        let weights = F::WEIGHTS_MAX
            .iter()
            .map(|(fault, max)| {
                let drawn = random.between(0, *max);
                let is_on = random.chance(chance);
                (if is_on { u32::try_from(drawn).expect("weights are small") } else { 0 }, *fault)
            })
            .filter(|(weight, _)| *weight > 0)
            .collect();
        let longest_interval = random.weighted(&[(3, 8), (1, 2)]) * election;
        let longest_fault = random.weighted(&[(3, 6), (1, 2)]) * election;
        NemesisOptions {
            interval: random.between(election / 2, longest_interval),
            duration: random.between(election / 4, longest_fault),
            leaders: random.weighted(&[(1, 100), (2, 400), (1, 900)]),
            weights,
        }
    }

    pub(crate) fn switch_off(&mut self, fault: F) {
        self.weights.retain(|(_, other)| *other != fault);
    }

    /// Returns whether this class of faults is injected.
    pub(crate) fn injects(&self, fault: F) -> bool {
        self.weights.iter().any(|(weight, other)| *other == fault && *weight > 0)
    }
}

/// State for choosing faults.
#[derive(Debug)]
pub(crate) struct Nemesis {
    pub(crate) random: Random,
    /// Number of partitions so far.
    pub(crate) partings: u64,
}

impl Nemesis {
    pub(crate) fn new(random: Random) -> Nemesis {
        Nemesis { random, partings: 0 }
    }

    /// Returns the time until the next fault.
    pub(crate) fn next_fault<F>(&mut self, options: &NemesisOptions<F>) -> u64 {
        1 + self.random.exponential(options.interval)
    }

    /// Returns the duration of a fault.
    pub(crate) fn lasting<F>(&mut self, options: &NemesisOptions<F>) -> u64 {
        1 + self.random.exponential(options.duration)
    }

    /// Chooses the index of the member that the next fault strikes. This is often the leader, where
    /// faults have most effect.
    pub(crate) fn victim<F>(
        &mut self,
        options: &NemesisOptions<F>,
        leader: Option<usize>,
        members: usize,
    ) -> usize {
        match leader {
            Some(leader) if self.random.chance(options.leaders) => leader,
            Some(_) | None => self.random.index(members),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::fmt::Debug;

    use super::*;

    /// Checks that switching one class of faults off leaves the others on.
    pub(crate) fn check_switching_off<O, F: FaultClass + Debug>(
        draw: fn(u64) -> O,
        faults: fn(&O) -> Vec<F>,
        switch_off: fn(&mut O, F),
    ) {
        for seed in 0..200 {
            let drawn = faults(&draw(seed));
            for fault in &drawn {
                let mut options = draw(seed);
                switch_off(&mut options, *fault);
                let expected: Vec<F> = drawn.iter().copied().filter(|on| on != fault).collect();
                assert_eq!(faults(&options), expected, "seed {seed}");
            }
        }
    }

    /// Checks that each class of faults is on for some seeds and off for others.
    pub(crate) fn check_swarm<F: FaultClass>(faults_of_seed: fn(u64) -> Vec<F>) {
        let runs: Vec<Vec<F>> = (0..200).map(faults_of_seed).collect();
        for (fault, _) in F::WEIGHTS_MAX {
            let on = runs.iter().filter(|faults| faults.contains(fault)).count();
            assert!((20..=180).contains(&on), "{fault} is on in {on} of 200 runs");
        }
    }
}
