//! The licence texts that are shipped with a program: ours, and those of all code that it contains.
//!
//! The texts come from the sources that the build uses, so none is kept in the repository.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::arch::Arch;
use crate::dist::Binary;
use crate::dist::linked::{self, Crate};
use crate::files;
use crate::tar::Archive;
use crate::workspace::{Workspace, output};

/// Name of the file with the notices.
pub(crate) const NOTICES: &str = "THIRD-PARTY-NOTICES";

/// Beginnings of the names of licence files, and of directories of them.
const NAMES: [&str; 6] = ["licence", "license", "unlicense", "copying", "copyright", "notice"];

/// Places of the licences of the GNU C library: on Debian, and on Fedora.
const GLIBC: [&str; 4] = [
    "/usr/share/doc/libc6/copyright",
    "/usr/share/common-licenses/LGPL-2.1",
    "/usr/share/licenses/glibc/LICENSES",
    "/usr/share/licenses/glibc/COPYING.LIB",
];

/// The two files that come with a program.
pub(crate) struct Licences {
    pub(crate) ours: String,
    pub(crate) notices: String,
}

/// Third-party code in a program.
pub(crate) struct Component {
    /// Name, version and origin.
    pub(crate) title: String,
    pub(crate) texts: Texts,
}

/// Licence texts by the names of their files.
type Texts = BTreeMap<String, String>;

impl Licences {
    /// Collects the texts for a program. Fails if it finds none for a crate.
    pub(crate) fn of(workspace: &Workspace, binary: Binary, arch: Arch) -> Result<Licences> {
        let crates = linked::crates(workspace, binary, &[arch])?;
        ensure!(!crates.is_empty(), "cargo lists no dependencies of {}", binary.name);
        let mut components = of_crates(&crates)?;
        components.extend(runtime()?);
        let ours = files::read_text(&workspace.root.join("LICENSE"))?;
        Ok(Licences { ours, notices: render(binary.name, &components) })
    }

    /// Adds the files to a directory of an archive.
    pub(crate) fn add_to(&self, archive: &mut Archive, directory: &str) {
        archive.file(&format!("{directory}/LICENSE"), 0o644, self.ours.as_bytes());
        archive.file(&format!("{directory}/{NOTICES}"), 0o644, self.notices.as_bytes());
    }

    /// Writes the files beside a program, where its `Containerfile` expects them.
    pub(crate) fn write_beside(&self, program: &Path) -> Result<()> {
        files::write(&program.with_file_name("LICENSE"), &self.ours)?;
        files::write(&program.with_file_name(NOTICES), &self.notices)
    }
}

fn of_crates(crates: &[Crate]) -> Result<Vec<Component>> {
    let mut shipped = Vec::new();
    for linked in crates {
        let directory = linked.manifest_path.parent().context("a manifest has a directory")?;
        shipped.push((linked, texts_below(directory)?));
    }
    let mut components = Vec::new();
    for (linked, texts) in &shipped {
        let mut texts = texts.clone();
        if !has_own(&texts) {
            texts.extend(substitute(linked, &shipped)?);
        }
        let mut title = format!("{} {} ({})", linked.name, linked.version, linked.licence());
        title.extend(linked.repository.iter().map(|url| format!(", {url}")));
        components.push(Component { title, texts });
    }
    Ok(components)
}

/// Returns whether a text applies to the crate itself, and not only to code that it bundles.
fn has_own(texts: &Texts) -> bool {
    texts.keys().any(|path| !path.contains('/'))
}

/// Returns the texts for a crate that was published without any: those of another crate from its
/// repository, or else the Apache License, which is the same for all authors.
fn substitute(linked: &Crate, shipped: &[(&Crate, Texts)]) -> Result<Texts> {
    let licence = linked.licence();
    for (other, texts) in shipped {
        let is_sibling = linked.repository.is_some() && other.repository == linked.repository;
        if is_sibling && other.licence() == licence && has_own(texts) {
            let renamed = texts.keys().map(|path| format!("{path} of {}", other.name));
            return Ok(renamed.zip(texts.values().cloned()).collect());
        }
    }
    if !licence.contains(" AND ") && licence.split(" OR ").any(|it| it == "Apache-2.0") {
        let apache = include_str!("../../../../LICENSE");
        return Ok(Texts::from([("Apache-2.0".to_owned(), apache.to_owned())]));
    }
    bail!(
        "{} {} has no file with its licence ({licence}), so it cannot be shipped; use a version \
         that has one",
        linked.name,
        linked.version
    )
}

/// Reads the licence files at any depth, because bundled code has its own.
pub(crate) fn texts_below(root: &Path) -> Result<Texts> {
    let mut texts = Texts::new();
    let mut directories = vec![(root.to_owned(), false)];
    while let Some((directory, holds_licences)) = directories.pop() {
        let entries = directory.read_dir();
        for entry in entries.with_context(|| format!("cannot list {}", directory.display()))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().to_ascii_lowercase();
            let is_named = NAMES.iter().any(|it| name.trim_start_matches('.').starts_with(it));
            let is_code = name.ends_with(".rs") || name.ends_with(".go");
            if entry.file_type()?.is_dir() {
                directories.push((entry.path(), is_named));
            } else if (is_named || holds_licences) && !is_code {
                let path = entry.path();
                let text = String::from_utf8_lossy(&files::read(&path)?).into_owned();
                texts.insert(path.strip_prefix(root)?.display().to_string(), text);
            }
        }
    }
    Ok(texts)
}

/// Returns the libraries that the compiler adds, with the texts that this machine has of them.
fn runtime() -> Result<[Component; 2]> {
    let sysroot = PathBuf::from(output(Command::new("rustc").arg("--print=sysroot"))?.trim());
    let page = fs::read_to_string(sysroot.join("share/doc/rust/COPYRIGHT-library.html")).ok();
    let rust = Component {
        title: "Rust standard library (MIT OR Apache-2.0), https://github.com/rust-lang/rust"
            .into(),
        texts: page.iter().map(|page| ("COPYRIGHT-library".into(), plain_text(page))).collect(),
    };
    let read = |path: &str| Some((path.to_owned(), fs::read_to_string(path).ok()?));
    let glibc = Component {
        title: "GNU C Library (LGPL-2.1-or-later), https://sourceware.org/glibc".into(),
        texts: GLIBC.into_iter().filter_map(read).collect(),
    };
    let components = [rust, glibc];
    for component in components.iter().filter(|it| it.texts.is_empty()) {
        eprintln!("warning: this machine has no licence text of the {}", component.title);
    }
    Ok(components)
}

/// Removes tags, escapes and empty lines from HTML.
fn plain_text(html: &str) -> String {
    let mut text: String =
        html.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text)).collect();
    for character in ['"', '\'', '<', '>', '&'] {
        text = text.replace(&format!("&#{};", u32::from(character)), &character.to_string());
    }
    Vec::from_iter(text.lines().map(str::trim).filter(|line| !line.is_empty())).join("\n")
}

/// Lists the components, and then each distinct text once.
pub(crate) fn render(program: &str, components: &[Component]) -> String {
    let mut list = format!(
        "{program} contains the following third-party software. The numbered texts follow the \
         list.\n"
    );
    let mut appendix = String::new();
    let mut numbers = BTreeMap::new();
    for Component { title, texts } in components {
        list.push_str(&format!("\n{title}\n"));
        for (path, text) in texts {
            let next = numbers.len() + 1;
            let number = *numbers.entry(text.trim()).or_insert(next);
            list.push_str(&format!("    {path}: text {number}\n"));
            if number == next {
                appendix.push_str(&format!("\n===== Text {number} =====\n\n{}\n", text.trim_end()));
            }
        }
    }
    list + &appendix
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::dist::{RELEASED, SERVER};

    #[test]
    fn every_released_program_has_the_texts_of_its_own_crates() {
        let workspace = Workspace::find().unwrap();
        for binary in RELEASED {
            let notices = Licences::of(&workspace, binary, Arch::HOST).unwrap().notices;
            assert!(notices.contains("\ntokio 1.") && notices.contains("Tokio Contributors"));
            assert!(!notices.contains("\ngoldenscript ") && !notices.contains("\netcd-api "));
            assert_eq!(notices.contains("\nkube "), binary != SERVER);
            assert_eq!(notices.contains("Daan Leijen"), binary == SERVER, "mimalloc's C code");
        }
    }

    #[test]
    fn crate_without_a_text_gets_one_that_applies_to_it_or_is_refused() {
        let linked = |licence: &str, repository: &str| -> Crate {
            let fields = json!({"name": "a", "version": "1.0.0", "license": licence,
                "repository": repository, "manifest_path": ""});
            serde_json::from_value(fields).unwrap()
        };
        let sibling = linked("MIT", "ann");
        let shipped = [(&sibling, Texts::from([("LICENSE".into(), "Copyright Ann".into())]))];
        let texts = |licence, repository| substitute(&linked(licence, repository), &shipped);
        assert_eq!(texts("MIT", "ann").unwrap()["LICENSE of a"], "Copyright Ann");
        assert!(texts("MIT/Apache-2.0", "bob").unwrap()["Apache-2.0"].contains("Apache License"));
        assert!(texts("MIT", "bob").is_err());
        assert!(texts("ISC", "ann").is_err());
        assert!(texts("Apache-2.0 AND ISC", "bob").is_err());
    }
}
