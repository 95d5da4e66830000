//! Command line program of the simulator.

mod args;
mod backups;
mod many;
mod one;
mod replica;
mod report;
mod small;

use std::process::ExitCode;

use anyhow::{Result, bail};

use crate::args::Args;

const USAGE: &str = "\
usage: sim --seed S [--without FAULT,…] [--milliseconds N] [--html FILE] [--trace FILE]
       sim --minutes N [--from SEED] [--threads N]
       sim smoke
       sim hunt --from SEED --seeds-max N
       sim whole --seed S [--without FAULT,…] [--milliseconds N] [--html FILE] [--trace FILE]
       sim whole --minutes N [--from SEED] [--threads N]
       sim whole hunt --from SEED --seeds-max N
       sim whole hunt-following --from SEED --seeds-max N
       sim backups --seed S [--trace FILE]
       sim backups --minutes N [--from SEED] [--threads N]
       sim backups hunt --from SEED --seeds-max N
       sim disks|follower --seed S
       sim disks|follower --minutes N [--from SEED] [--threads N]
       sim disks|follower hunt --from SEED --seeds-max N
       sim script FILE --html FILE

--seed     run one seed; if it fails, also search for a smaller run that fails in the same way
--minutes  run many seeds; fails if a probe is never hit
smoke      run 2,000 known seeds and 24 new ones
hunt       run seeds until one fails; hunt-following: only those with a cluster that follows
           another one
whole      simulate whole members instead of cores alone
backups    simulate whole members that write backups to an object store
disks      simulate disks that are cloned or put back
follower   simulate the code for following, with users, quotas and a source whose members hang
script     run a script and write its timeline";

fn main() -> ExitCode {
    sim::run::catch_panics();
    match run(std::env::args().skip(1).collect()) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("sim: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn run(words: Vec<String>) -> Result<ExitCode> {
    let mut args = Args::new(words);
    let command = args.take_command();
    match command.as_deref() {
        Some("smoke") => {
            args.finish()?;
            let smokes: [fn() -> ExitCode; 5] = [
                many::smoke,
                replica::smoke,
                backups::smoke,
                || small::DISKS.smoke(),
                || small::FOLLOWER.smoke(),
            ];
            let failed =
                smokes.into_iter().map(|smoke| smoke()).find(|code| *code != ExitCode::SUCCESS);
            Ok(failed.unwrap_or(ExitCode::SUCCESS))
        }
        Some("hunt") => {
            let (from, seeds_max) = args.take_hunt()?;
            Ok(many::hunt(from, seeds_max, many::core))
        }
        Some("script") => {
            let html = args.take_word("--html")?;
            let file = args.take_rest()?;
            one::script(&file, html.as_deref())
        }
        Some("explore") => {
            bail!("`explore` was removed; run `cargo xtask sim --minutes N` instead")
        }
        Some("backups") => backups::command(args),
        Some("disks") => small::DISKS.command(args),
        Some("follower") => small::FOLLOWER.command(args),
        Some("whole") => replica::command(args),
        Some(other) => bail!("unknown command `{other}`\n{USAGE}"),
        None => {
            if let Some(minutes) = args.take_number("--minutes")? {
                let from = args.take_number("--from")?;
                let threads = args.take_number("--threads")?;
                args.finish()?;
                return Ok(many::long(minutes, from, threads));
            }
            let Some(seed) = args.take_number("--seed")? else {
                println!("{USAGE}");
                return Ok(ExitCode::FAILURE);
            };
            let wish = one::Wish {
                seed,
                without: args.take_word("--without")?,
                milliseconds: args.take_number("--milliseconds")?,
                html: args.take_word("--html")?,
                trace: args.take_word("--trace")?,
            };
            args.finish()?;
            one::seed(&wish)
        }
    }
}
