//! `--user-data FILE`: read with the quirks of usual editors, and checked before anything is created.

use std::io::Read;
use std::path::Path;

use holm_api::user_data::{self, MAX_BYTES};

use crate::error::{Error, file_hint};
use crate::output;

/// Reads the text for cloud-init; `-` is standard input.
///
/// # Errors
/// When the file cannot be read, or cloud-init would not accept it.
pub fn read(file: &Path) -> Result<String, Error> {
    let name = file.display();
    let bytes = if file == Path::new("-") { bytes(std::io::stdin()) } else { open(file) };
    let bytes = bytes.map_err(|error| {
        let hint = file_hint(&error).unwrap_or("give a text file that you can read");
        Error::usage(format!("cannot read --user-data {name}: {error}"), hint)
    })?;
    // Lines that end with a carriage return alone would be one long comment for the checks and for a shell.
    let bytes = match bytes.contains(&b'\n') {
        true => bytes,
        false => bytes.into_iter().map(|byte| if byte == b'\r' { b'\n' } else { byte }).collect(),
    };
    let hint = "for the supported formats, see https://docs.cloud-init.io/en/latest/explanation/format.html";
    let read = user_data::read(&bytes).map_err(|error| Error::usage(format!("{name}: {error}"), hint))?;
    output::warn(&read.warnings);
    if read.text.trim().is_empty() {
        return Err(Error::usage(
            format!("--user-data {name} is empty"),
            "check the file, or omit the option",
        ));
    }
    Ok(read.text)
}

fn open(file: &Path) -> std::io::Result<Vec<u8>> {
    bytes(std::fs::File::open(file)?)
}

/// Reads as many bytes as can matter: one more than the limit, and those that the repair removes.
fn bytes(from: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(4 * MAX_BYTES as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}
