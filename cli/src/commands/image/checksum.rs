//! `--sha256` and `--checksum-file`

use std::fs::File;
use std::io;

use holm_store::download::checksum_file::{self, MAX_BYTES};
use holm_store::download::{self, Expected, is_address};

use crate::error::Error;
use crate::{secrets, text_file};

/// Reads a checksum from the command line.
///
/// # Errors
/// When the text is not a SHA-256.
pub fn typed(hex: &str) -> Result<Expected, Error> {
    Expected::new(hex.trim()).ok_or_else(|| {
        Error::usage(
            "--sha256 is not a valid SHA-256 checksum",
            "give 64 hexadecimal digits, or use --checksum-file",
        )
    })
}

/// Finds the checksum of the first of `names` in the file or web address `typed`.
///
/// # Errors
/// When it cannot be read, is too large, or lists none of the names.
pub fn listed(typed: &str, names: &[String]) -> Result<Expected, Error> {
    checksum_file::find(&read(typed)?, names).map_err(|error| Error::usage(error.detail, error.hint))
}

fn read(typed: &str) -> Result<String, Error> {
    let text = match is_address(typed) {
        true => text_file::read(download::open(typed)?, MAX_BYTES),
        false => File::open(typed).and_then(|file| text_file::read(file, MAX_BYTES)),
    };
    let shown = secrets::hide_password(typed);
    text.map_err(|error| match error.kind() {
        io::ErrorKind::FileTooLarge => Error::usage(
            format!("--checksum-file {shown}: {error}"),
            "give the list of checksums, such as SHA256SUMS, or give the checksum itself with --sha256",
        ),
        _ => Error::file("read", shown)(error),
    })
}
