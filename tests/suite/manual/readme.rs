//! Checks the README against the files that it shows.

use anyhow::{Context, Result, ensure};
use tests::programs;

use super::Page;

#[test]
fn readme_shows_the_manifest_that_it_applies() -> Result<()> {
    let page = Page::read("README.md")?;
    let mut commands = page.shell_blocks().flat_map(|block| block.text.lines());
    let path = commands.find_map(|line| line.strip_prefix("kubectl apply -f "));
    let path = path.context("the README applies no manifest")?;
    let applied = std::fs::read_to_string(programs::workspace().join(path))?;
    let shown = page.blocks.iter().find(|block| block.language == "yaml");
    let shown = shown.context("the README shows no manifest")?;
    ensure!(
        applied.lines().filter(|line| !line.starts_with('#')).eq(shown.text.lines()),
        "README.md:{} differs from {path}",
        shown.line
    );
    Ok(())
}
