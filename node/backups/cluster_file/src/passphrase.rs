//! Where the passphrase of a backup comes from: a file, a variable, or the terminal. Never the command line, which every user
//! of the machine can read.

use std::io;
use std::path::Path;

use holm_passphrase::normalised;

/// The variable that holds a passphrase for programs.
pub const VARIABLE: &str = "HOLM_BACKUP_PASSPHRASE";

/// Why there is no passphrase.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read --passphrase-file {0}")]
    File(String, #[source] io::Error),
    #[error("cannot prompt for the passphrase without a terminal. Set {VARIABLE} or use --passphrase-file")]
    Terminal(#[source] io::Error),
    #[error("the passphrase is empty")]
    Empty,
    #[error("--passphrase-file {0} is empty. Write the passphrase into it")]
    EmptyFile(String),
    #[error("the two passphrases differ")]
    Differ,
}

/// Reads the passphrase from `file`, else from the variable, else from the terminal; there twice if it `is_new`.
///
/// # Errors
/// See [`Error`].
pub fn read(file: Option<&Path>, is_new: bool) -> Result<String, Error> {
    let passphrase = match (file, std::env::var(VARIABLE)) {
        (Some(file), _) => {
            let read = std::fs::read_to_string(file);
            let text = read.map_err(|error| Error::File(file.display().to_string(), error))?;
            text.trim_end_matches(['\r', '\n']).to_owned()
        }
        (None, Ok(passphrase)) => passphrase,
        (None, Err(_)) => {
            let ask = |prompt| rpassword::prompt_password(prompt).map_err(Error::Terminal);
            let passphrase = ask("Passphrase of the backup: ")?;
            if is_new
                && !passphrase.is_empty()
                && normalised(&ask("Repeat the passphrase: ")?) != normalised(&passphrase)
            {
                return Err(Error::Differ);
            }
            passphrase
        }
    };
    let effective = if is_new { &normalised(&passphrase) } else { &passphrase };
    match file {
        _ if !effective.is_empty() => Ok(passphrase),
        Some(file) => Err(Error::EmptyFile(file.display().to_string())),
        None => Err(Error::Empty),
    }
}
