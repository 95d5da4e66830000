//! Describes flags of a member to clap. `settings` still reads their values.

use std::ffi::OsString;

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};
use settings::flag::{Effect, Flag, Kind};
use settings::{
    ConfigError, GROUPS, Group, Origin, REPOSITORY_FLAGS, RepositoryConfig, Settings, SettingsFile,
};

const REPOSITORY: &[Group] = &[Group { title: "Repository", flags: REPOSITORY_FLAGS }];

/// Adds all flags of a member to a command.
pub(super) fn with_all(command: Command) -> Command {
    let flags = GROUPS.iter().flat_map(|group| group.flags.iter().map(move |flag| (group, flag)));
    command.args(flags.map(|(group, flag)| {
        let described = describe(group, flag);
        let Kind::Choice(choices) = flag.kind else { return described };
        let choices = choices.iter().filter(|choice| !choice.is_empty());
        described.value_parser(PossibleValuesParser::new(choices))
    }))
}

fn help(flag: &Flag) -> String {
    match flag.effect {
        Effect::Used | Effect::Past | Effect::Alias(_) => flag.help.to_owned(),
        Effect::Nothing(reason) => format!("{} No effect: {reason}.", flag.help),
        Effect::Refused(advice) => format!("{} Not supported: {advice}.", flag.help),
    }
}

fn describe(group: &Group, flag: &Flag) -> Arg {
    let named = Arg::new(flag.name).long(flag.name).hide(flag.help.is_empty());
    let named = named.help(help(flag)).help_heading(group.title);
    if (flag.kind, flag.default) == (Kind::Switch, "false") {
        return named.action(ArgAction::SetTrue);
    }
    let default = (!flag.default.is_empty()).then_some(flag.default);
    let valued = named.value_parser(value_parser!(OsString)).default_value(default);
    match flag.kind == Kind::Switch {
        true => {
            let switch = valued.value_name("BOOL").num_args(0..=1);
            switch.require_equals(true).default_missing_value("true")
        }
        false => valued.value_name("VALUE"),
    }
}

/// The URL of backups, and the flags that members have for them too.
pub(super) struct Repository {
    url: String,
    values: Vec<(&'static Flag, OsString)>,
}

impl Repository {
    /// Returns the flags besides the URL.
    pub(super) fn flags() -> impl Iterator<Item = Arg> {
        REPOSITORY_FLAGS.iter().map(|flag| describe(&REPOSITORY[0], flag).hide_short_help(true))
    }

    pub(super) fn at(url: String, matches: &ArgMatches) -> Repository {
        let value = |flag: &'static Flag| Some((flag, matches.get_raw(flag.name)?.next()?.into()));
        Repository { url, values: REPOSITORY_FLAGS.iter().filter_map(value).collect() }
    }

    /// Returns the repository of a file of settings, if that names one.
    pub(super) fn of_file(file: &SettingsFile) -> Option<Repository> {
        let url = file.flags.get("backup-url")?.to_string_lossy().into_owned();
        let value = |flag: &'static Flag| Some((flag, file.flags.get(flag.name)?.clone()));
        Some(Repository { url, values: REPOSITORY_FLAGS.iter().filter_map(value).collect() })
    }

    pub(super) fn config(&self) -> Result<RepositoryConfig, ConfigError> {
        let mut settings = Settings::new(REPOSITORY);
        for (flag, value) in &self.values {
            settings.set(flag, value, Origin::Arguments)?;
        }
        RepositoryConfig::of(&settings, self.url.clone())
    }
}

impl Args for Repository {
    fn augment_args(command: Command) -> Command {
        let url =
            Arg::new("url").value_name("URL").required(true).help("URL of the backup repository");
        command.arg(url).args(Repository::flags())
    }

    fn augment_args_for_update(command: Command) -> Command {
        Repository::augment_args(command)
    }
}

impl FromArgMatches for Repository {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Repository, clap::Error> {
        Ok(Repository::at(matches.get_one("url").cloned().expect("clap requires it"), matches))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Repository::from_arg_matches(matches).map(|new| *self = new)
    }
}
