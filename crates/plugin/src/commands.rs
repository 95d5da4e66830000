//! The commands. They read, ask and write; other modules decide.

mod adopt;
mod approve;
mod backup;
mod call;
mod check;
mod complete;
mod env;
mod replace;
mod report;
mod rotate;
mod status;
mod steer;
mod ui;
mod version;

use std::process::ExitCode;

use anyhow::{Result, anyhow};

use crate::api::{self, Kubernetes, Unreachable};
use crate::flags::{Command, Connection, Flags};

pub(crate) use complete::complete;

pub(crate) async fn run(Flags { command, connection }: Flags) -> Result<ExitCode> {
    match dispatch(command, &connection).await {
        Err(error) if error.is::<Unreachable>() => match api::destination(&connection).await {
            Some(destination) => Err(anyhow!("{error:#}; {destination}")),
            None => Err(error),
        },
        result => result,
    }
}

async fn dispatch(command: Command, connection: &Connection) -> Result<ExitCode> {
    let connect = async || Kubernetes::connect(connection).await;
    match command {
        Command::Status(flags) => return status::run(&connect().await?, &flags).await,
        Command::Check(flags) => return check::run(&connect().await?, &flags).await,
        Command::Ctl(flags) => return call::ctl(connection, flags).await,
        Command::Top(flags) => return call::top(&connect().await?, flags).await,
        Command::Env(flags) => env::run(&connect().await?, &flags).await,
        Command::Ui(flags) => ui::run(connect().await?, flags).await,
        Command::Lead(flags) => steer::lead(&connect().await?, &flags).await,
        Command::Restart(flags) => steer::restart(&connect().await?, &flags).await,
        Command::Replace(flags) => replace::run(&connect().await?, &flags).await,
        Command::Sleep(flags) => steer::sleep(&connect().await?, &flags).await,
        Command::Wake(flags) => steer::wake(&connect().await?, &flags).await,
        Command::Pause(flags) => steer::pause(&connect().await?, &flags).await,
        Command::Resume(flags) => steer::resume(&connect().await?, &flags).await,
        Command::Rotate(flags) => rotate::run(&connect().await?, &flags).await,
        Command::Backup(flags) => backup::take(&connect().await?, &flags).await,
        Command::Backups(flags) => backup::list(&connect().await?, &flags).await,
        Command::Restore(flags) => backup::restore(&connect().await?, &flags).await,
        Command::Revert(flags) => approve::revert(&connect().await?, &flags).await,
        Command::Recover(flags) => approve::recover(&connect().await?, &flags).await,
        Command::Adopt(flags) => adopt::run(&connect().await?, &flags).await,
        Command::Report(flags) => report::run(&connect().await?, &flags).await,
        Command::Completion(flags) => complete::install(flags),
        Command::Version(flags) => version::run(connection, &flags).await,
    }?;
    Ok(ExitCode::SUCCESS)
}
