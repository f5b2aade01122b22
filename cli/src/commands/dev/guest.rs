//! `holm dev guest`: has the daemon write one of its built-in test guests.

use clap::ValueEnum;

use super::{daemon, print_for_people};
use crate::args::dev::Guest;
use crate::error::Error;
use crate::output::Output;

pub async fn run(output: &Output, typed: &Guest) -> Result<(), Error> {
    let variant = typed.variant.to_possible_value().expect("no choice is hidden");
    let holmd = daemon::find()?;
    // The daemon's error would name a command that the user did not type.
    std::fs::File::create(&typed.file).map_err(Error::file("write", &typed.file))?;
    let args =
        ["test-guest".as_ref(), "--variant".as_ref(), variant.get_name().as_ref(), typed.file.as_os_str()];
    daemon::run(&holmd, args).await?;
    let file = typed.file.display();
    print_for_people(
        output,
        &format!("wrote {file}. To import it, run: holm image import {file} --name guest"),
    )?;
    print_for_people(output, "this guest ignores the power button, so stop it with `holm vm stop --force`")
}
