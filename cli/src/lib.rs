//! `holm`, the administrator's command line: reads the arguments, runs one command, and turns its outcome
//! into an exit code. See README.md for the map.

#![deny(clippy::print_stdout, clippy::print_stderr)]

mod args;
mod client;
mod commands;
mod contexts;
mod error;
mod in_cell;
mod login;
mod older_daemons;
mod output;
mod progress;
mod secrets;
mod store;
mod text_file;
mod work;

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use crate::args::{Cli, Format};
use crate::error::Error;

/// Runs the command in the arguments of this process. `version` is the text for `--version` and the man pages.
pub fn main(version: &'static str) -> ExitCode {
    holm_release::launch::execute_selected(holm_release::archive::CLI, version, false);
    commands::completion::answer();
    if let Err(error) = secrets::refuse_private_arguments(std::env::args_os()) {
        error.print(Format::Table);
        return ExitCode::from(error.exit_code());
    }
    let cli = match Cli::typed(version) {
        Ok(cli) => cli,
        Err(error) => {
            // A usage error quotes the argument, which may be an address with a password.
            let message = error.to_string();
            let hidden = secrets::hide_passwords(&message);
            // A closed pipe while help is printed is no failure.
            let _ = match error.use_stderr() && hidden != message {
                true => std::io::stderr().write_all(hidden.as_bytes()),
                false => error.print(),
            };
            return ExitCode::from(if error.use_stderr() { 2 } else { 0 });
        }
    };
    let format = cli.global.output;
    match run(cli, version) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            error.print(format);
            ExitCode::from(error.exit_code())
        }
    }
}

fn run(cli: Cli, version: &'static str) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Error::failed(format!("cannot start: {error}")))?;
    let outcome = runtime.block_on(commands::run(cli, version));
    // A pending read of stdin (console) cannot be cancelled, and must not delay the end of the process.
    runtime.shutdown_timeout(Duration::from_millis(10));
    outcome
}
