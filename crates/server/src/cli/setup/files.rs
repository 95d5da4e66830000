//! The files of one machine or client, in memory.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use settings::{SETTINGS_FILE_NAME, escaped_path};
use tempfile::NamedTempFile;

use crate::layout;

/// Contents by their relative paths.
#[derive(Clone, Default)]
pub(super) struct Files(pub(super) BTreeMap<PathBuf, Vec<u8>>);

impl Files {
    /// Reads a directory, with those in it. Hidden files are left out.
    pub(super) fn read(dir: &Path) -> Result<Files> {
        let unreadable = |path: &Path| format!("{} cannot be read", escaped_path(path));
        let mut files = Files::default();
        for entry in fs::read_dir(dir).with_context(|| unreadable(dir))? {
            let entry = entry?;
            let (path, name) = (entry.path(), PathBuf::from(entry.file_name()));
            if name.to_string_lossy().starts_with('.') {
                continue;
            }
            ensure!(name != *"member", "{} holds a member's data: move it away", escaped_path(dir));
            if path.is_dir() {
                let inner = Files::read(&path)?.0.into_iter();
                files.0.extend(inner.map(|(below, content)| (name.join(below), content)));
            } else {
                files.0.insert(name, fs::read(&path).with_context(|| unreadable(&path))?);
            }
        }
        Ok(files)
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        settings::secret::text(self.0.get(Path::new(name))?)
    }

    pub(super) fn put(&mut self, name: &str, content: impl Into<Vec<u8>>) {
        self.0.insert(name.into(), content.into());
    }

    /// Sets a variable in the settings, and keeps all other lines as the user has written them.
    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let is_bad = |c: char| c.is_control() || c == '\'';
        ensure!(!value.contains(is_bad), "{name} cannot hold quotes or control characters");
        let is_new = !self.0.contains_key(Path::new(SETTINGS_FILE_NAME));
        let old = self.text(SETTINGS_FILE_NAME).or(is_new.then(String::new));
        let old = old.context("a settings file is not text: save it as UTF-8")?;
        let new = format!("{name}={}", ctl::shell_word(value));
        let sets = |line: &str| {
            line.split('=').next().map(|it| it.trim().trim_start_matches("export ")) == Some(name)
        };
        let mut lines =
            Vec::from_iter(old.lines().map(|line| if sets(line) { &new } else { line }));
        lines.extend((!lines.contains(&&*new)).then_some(&*new));
        self.put(SETTINGS_FILE_NAME, lines.join("\n") + "\n");
        Ok(())
    }

    /// Writes the files that differ, each whole or not at all, and for the owner only. **No key is
    /// ever replaced.**
    pub(super) fn write(&self, dir: &Path) -> Result<()> {
        for (name, content) in &self.0 {
            let path = dir.join(name);
            if fs::read(&path).ok().as_ref() != Some(content) {
                write(&path, content)
                    .with_context(|| format!("{} cannot be written", escaped_path(&path)))?;
            }
        }
        Ok(())
    }
}

/// Writes a temporary file in a directory, for the owner only.
pub(super) fn stage(dir: &Path, content: &[u8]) -> io::Result<NamedTempFile> {
    layout::create(dir)?;
    let mut file = NamedTempFile::new_in(dir)?;
    file.write_all(content)?;
    file.as_file().sync_all()?;
    Ok(file)
}

fn write(path: &Path, content: &[u8]) -> io::Result<()> {
    let dir = path.parent().expect("a file is in a directory");
    let file = stage(dir, content)?;
    match path.extension().is_some_and(|it| it == "key") {
        true => file.persist_noclobber(path)?,
        false => file.persist(path)?,
    };
    File::open(dir)?.sync_all()
}
