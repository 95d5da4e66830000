//! Results on disk: a directory for each run, with its setting and its samples.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::samples::{Sample, Samples};

const SAMPLES: &str = "samples.jsonl";
const SETTING: &str = "setting.json";

/// What was compared, where and how. Contains everything needed to repeat the comparison.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Setting {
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

/// Results that were measured with the same programs.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) directory: PathBuf,
    pub(super) setting: Setting,
    pub(super) samples: Samples,
}

impl Run {
    /// Reads the results in a directory.
    pub(super) fn read(directory: &Path) -> Result<Run> {
        let path = directory.join(SETTING);
        let text =
            fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let setting = serde_json::from_str(&text)
            .with_context(|| format!("cannot parse {}", path.display()))?;
        let samples = Samples::read(&directory.join(SAMPLES))?;
        Ok(Run { directory: directory.to_owned(), setting, samples })
    }

    /// Begins a run in a directory, or continues the one that is there.
    ///
    /// # Errors
    ///
    /// If the directory has samples of other programs.
    pub(super) fn open(directory: &Path, mut setting: Setting) -> Result<Run> {
        let mut samples = Samples::default();
        if directory.join(SAMPLES).exists() {
            let before = Run::read(directory)?;
            ensure!(
                setting.sides.iter().all(|side| before.setting.sides.contains(side)),
                "{} has results of other sides or versions; choose another --name, or remove it",
                directory.display()
            );
            setting.sides = before.setting.sides;
            setting.rounds = setting.rounds.max(before.setting.rounds);
            setting.remarks.retain(|remark| !before.setting.remarks.contains(remark));
            setting.remarks.splice(..0, before.setting.remarks);
            samples = before.samples;
        }
        let text = serde_json::to_string_pretty(&setting).context("cannot write the setting")?;
        write(&directory.join(SETTING), &(text + "\n"))?;
        Ok(Run { directory: directory.to_owned(), setting, samples })
    }

    /// Adds a sample and writes it to disk. It replaces one of the same case, side and round.
    pub(super) fn record(&mut self, sample: Sample) -> Result<()> {
        Samples::record(&sample, &self.directory.join(SAMPLES))?;
        self.samples.add(sample);
        Ok(())
    }

    /// Returns the name of its directory.
    pub(super) fn name(&self) -> String {
        self.directory.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Returns the label of the side that is compared, and the labels of the others.
    pub(super) fn sides(&self) -> (&str, Vec<&str>) {
        let mut others: Vec<&str> = self.setting.sides.iter().map(|side| side.0.as_str()).collect();
        (others.pop().unwrap_or_default(), others)
    }
}

/// Writes a file, and creates its directory if necessary.
pub(super) fn write(path: &Path, text: &str) -> Result<()> {
    path.parent()
        .map_or(Ok(()), fs::create_dir_all)
        .and_then(|()| fs::write(path, text))
        .with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::tests::sample;

    fn setting(sides: &[(&str, &str)]) -> Setting {
        let sides = sides.iter().map(|(label, version)| ((*label).into(), (*version).into()));
        Setting { sides: sides.collect(), ..Setting::default() }
    }

    #[test]
    fn sides_keep_their_order_when_a_case_runs_again_and_other_programs_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let open = |sides| Run::open(directory.path(), setting(sides));
        let mut run = open(&[("etcd", "1"), ("ours", "1")]).unwrap();
        run.record(sample("put", "etcd", 1, &[("rate", 1.0)])).unwrap();

        let error = open(&[("etcd", "2")]).unwrap_err().to_string();
        assert!(error.ends_with("choose another --name, or remove it"), "{error}");
        let run = open(&[("etcd", "1")]).unwrap();
        assert_eq!(run.sides(), ("ours", vec!["etcd"]));
        assert_eq!(run.samples.of("put", "etcd").count(), 1);
    }
}
