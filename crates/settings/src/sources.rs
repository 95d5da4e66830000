//! Adds the environment and the files to the command line, and says what is overridden.

use std::path::PathBuf;

use crate::environment::{self, Environment};
use crate::error::ConfigError;
use crate::notice::Notice;
use crate::settings_file::SettingsFile;
use crate::values::{Origin, Settings};
use crate::{comment, file, table};

/// Returns all settings of a member, given those of its command line.
pub(crate) fn complete(
    mut given: Settings,
    environment: &Environment,
    notices: &mut Vec<Notice>,
) -> Result<Settings, ConfigError> {
    let file_flag = table::find("config-file").expect("the table has it");
    let variable = environment::lookup(environment, file_flag).map(|(_, it)| PathBuf::from(it));
    let Some(path) = given.path("config-file").or(variable) else {
        notices.extend(comment::comments_in(environment, &["ETCD_", "HOLDFAST_"]));
        environment::apply(environment, &mut given, notices)?;
        add_file(&mut given, notices)?;
        return Ok(given);
    };
    let (mut settings, shown) = (Settings::new(table::GROUPS), path.display());
    notices.push(Notice::info(format!(
        "using the settings in {shown}; other flags and environment variables are ignored"
    )));
    file::apply(&path, &mut settings, notices)?;
    if settings.given().next().is_none() {
        notices
            .push(Notice::warn(format!("{shown} is empty, so all settings have their defaults")));
    }
    add_file(&mut settings, notices)?;
    let flags = given.given().map(|(flag, it)| (flag, format!("--{}", flag.name), &*it.text));
    let variables = table::flags().filter_map(|flag| {
        environment::lookup(environment, flag).map(|(name, text)| (flag, name, text))
    });
    for (flag, name, text) in flags.chain(variables).filter(|(it, ..)| it.name != file_flag.name) {
        if !settings.given().any(|(own, it)| own.name == flag.target() && it.text == text) {
            let text = format!("{name} is ignored, because of --config-file: set it in {shown}");
            notices.push(Notice::warn(text));
        }
    }
    Ok(settings)
}

/// Sets what the file of `--settings` has, unless it is set already.
fn add_file(settings: &mut Settings, notices: &mut Vec<Notice>) -> Result<(), ConfigError> {
    let Some(path) = settings.path("settings") else { return Ok(()) };
    let file = SettingsFile::read(&path)?;
    if !file.is_of_member() {
        let reason = "it is for commands: give a member the directory of its machine, or unset \
                      HOLDFAST_SETTINGS";
        return Err(ConfigError::FileUnusable { path, reason: reason.to_owned() });
    }
    let shown = file.path.display();
    notices.push(Notice::info(format!("using the settings in {shown}")));
    notices.extend(file.warnings.iter().cloned());
    for (name, text) in &file.flags {
        let flag = table::find(name).expect("the file has only known flags");
        let origin = format!("{} in {shown}", flag.variable("HOLDFAST"));
        if !settings.is_set(name) {
            settings.set(flag, text, Origin::Environment(origin))?;
        } else if !settings.given().any(|(own, it)| own.name == *name && it.text == *text) {
            let stronger = settings.origin_text(name);
            notices.push(Notice::warn(format!("{origin} is ignored, because {stronger} is given")));
        }
    }
    Ok(())
}
