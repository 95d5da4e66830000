//! Results on disk. A set of results is a directory with one measurement of each case: the samples,
//! and the settings under which they were taken.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use xtask::files::{read_text, write};

use crate::samples::{Sample, Samples};

const SAMPLES: &str = "samples.jsonl";
const SETTINGS: &str = "settings.json";
/// The only setting of a set that version 0.2.0 wrote.
const SINGLE_SETTING: &str = "setting.json";

/// What was compared, where and how. Contains everything needed to repeat the comparison.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Setting {
    /// The cases whose samples were taken with this setting.
    #[serde(default)]
    pub(super) cases: Vec<String>,
    /// Which build of Holdfast was measured; one entry for each side that is a Holdfast.
    #[serde(default)]
    pub(super) builds: Vec<String>,
    /// Date, for example `2026-11-25`.
    pub(super) date: String,
    /// Label and version of each side. The last one is compared with the others.
    pub(super) sides: Vec<(String, String)>,
    /// Description of the machine, as pairs of name and value.
    pub(super) machine: Vec<(String, String)>,
    /// Flags of all sides.
    pub(super) flags: Vec<String>,
    pub(super) rounds: u64,
    /// Other details of the run.
    pub(super) remarks: Vec<String>,
}

/// Cases that were measured with the same setting.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) setting: Setting,
    pub(super) samples: Samples,
}

/// A set of results. Each case is in at most one run.
#[derive(Debug)]
pub(super) struct Results {
    directory: PathBuf,
    pub(super) runs: Vec<Run>,
}

impl Results {
    /// Reads the results in a directory.
    pub(super) fn read(directory: &Path) -> Result<Results> {
        let mut samples = Samples::read(&directory.join(SAMPLES))?;
        let (path, single) = (directory.join(SETTINGS), directory.join(SINGLE_SETTING));
        let settings: Vec<Setting> = if single.exists() && !path.exists() {
            vec![Setting { cases: samples.cases(), ..read_json(&single)? }]
        } else {
            read_json(&path)?
        };
        let run = |setting: Setting| Run { samples: samples.take(&setting.cases), setting };
        Ok(Results {
            directory: directory.to_owned(),
            runs: settings.into_iter().map(run).collect(),
        })
    }

    /// Begins a run that adds to the results in a directory, if it has any.
    pub(super) fn begin(directory: &Path, setting: Setting) -> Result<Results> {
        let exists = directory.join(SAMPLES).exists();
        let mut runs = if exists { Results::read(directory)?.runs } else { Vec::new() };
        runs.push(Run { setting, samples: Samples::default() });
        Ok(Results { directory: directory.to_owned(), runs })
    }

    /// Adds a sample to the last run, and saves the results. The case loses its earlier samples on
    /// all sides, so that a ratio never mixes runs.
    pub(super) fn record(&mut self, sample: Sample) -> Result<()> {
        let (last, earlier) = self.runs.split_last_mut().expect("a run has begun");
        for run in earlier {
            run.setting.cases.retain(|case| *case != sample.case);
            run.samples = run.samples.take(&run.setting.cases);
        }
        last.samples.add(sample);
        last.setting.cases = last.samples.cases();
        self.runs.retain(|run| !run.setting.cases.is_empty());

        let settings = Vec::from_iter(self.runs.iter().map(|run| &run.setting));
        let settings = serde_json::to_string_pretty(&settings).context("cannot write a setting")?;
        let samples: String =
            self.runs.iter().map(|run| run.samples.lines()).collect::<Result<_>>()?;
        write(&self.directory.join(SAMPLES), samples)?;
        write(&self.directory.join(SETTINGS), settings + "\n")
    }

    /// Returns the name of its directory.
    pub(super) fn name(&self) -> String {
        self.directory.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }
}

impl Run {
    /// Returns the label of the side that is compared, and the labels of the others.
    pub(super) fn sides(&self) -> (&str, Vec<&str>) {
        let mut others: Vec<&str> = self.setting.sides.iter().map(|side| side.0.as_str()).collect();
        (others.pop().unwrap_or_default(), others)
    }
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T> {
    serde_json::from_str(&read_text(path)?)
        .with_context(|| format!("cannot parse {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::tests::sample;

    /// Measures cases with a build, and returns build, cases and number of samples of each run.
    fn measure(directory: &Path, build: &str, cases: &[&str], rounds: u64) -> Vec<String> {
        let setting = Setting { builds: vec![build.to_owned()], ..Setting::default() };
        let mut results = Results::begin(directory, setting).unwrap();
        for case in cases {
            (1..=rounds).for_each(|round| results.record(sample(case, build, round, &[])).unwrap());
        }
        let describe = |Run { setting, samples }: &Run| {
            let count = samples.lines().unwrap().lines().count();
            format!("{} {} {count}", setting.builds.concat(), setting.cases.join(","))
        };
        Results::read(directory).unwrap().runs.iter().map(describe).collect()
    }

    #[test]
    fn new_measurement_replaces_all_samples_of_its_case_and_no_others() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(measure(directory.path(), "a", &["get", "put"], 3), ["a get,put 6"]);
        assert_eq!(measure(directory.path(), "b", &["put"], 2), ["a get 3", "b put 2"]);
        assert_eq!(measure(directory.path(), "c", &["get"], 1), ["b put 2", "c get 1"]);
    }

    #[test]
    fn set_with_a_single_setting_is_continued() {
        let directory = tempfile::tempdir().unwrap();
        let setting = r#"{"date":"","sides":[],"machine":[],"flags":[],"rounds":1,"remarks":[]}"#;
        let sample = r#"{"case":"get","side":"a","round":1,"values":{}}"#;
        write(&directory.path().join(SINGLE_SETTING), setting).unwrap();
        write(&directory.path().join(SAMPLES), sample).unwrap();
        assert_eq!(measure(directory.path(), "b", &["put"], 1), [" get 1", "b put 1"]);
    }
}
