//! `holm`, the administrator's command line: reads the arguments, runs one command, and turns its outcome
//! into an exit code. See README.md for the map.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod args;
mod client;
mod commands;
mod contexts;
mod error;
mod login;
mod output;
mod progress;
mod proxy;
mod store;

use std::process::ExitCode;
use std::time::Duration;

use crate::args::Cli;
use crate::error::Error;

fn main() -> ExitCode {
    commands::completion::answer();
    let cli = match Cli::typed() {
        Ok(cli) => cli,
        Err(error) => {
            // A closed pipe while help is printed is no failure.
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() { 2 } else { 0 });
        }
    };
    let format = cli.global.output;
    match run(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            error.print(format);
            ExitCode::from(error.exit_code())
        }
    }
}

fn run(cli: Cli) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Error::failed(format!("cannot start: {error}")))?;
    let outcome = runtime.block_on(commands::run(cli));
    // A pending read of stdin (console) cannot be cancelled, and must not delay the end of the process.
    runtime.shutdown_timeout(Duration::from_millis(10));
    outcome
}
