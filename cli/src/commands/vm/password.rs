//! `--password` and `--password-file`. The password is hashed here, so the cluster never receives it.

use std::fs::File;
use std::io;
use std::path::Path;

use holm_api::password::SALT_BYTES;

use crate::args::vm_create::Guest;
use crate::error::Error;
use crate::text_file;

/// The same as in the web page, where the time for the hash grows with the length.
const MAX_BYTES: usize = 72;

/// # Errors
/// When the password cannot be read, or cannot be typed at a console.
pub fn hash(typed: &Guest) -> Result<Option<String>, Error> {
    let password = match &typed.password_file {
        Some(file) if file == Path::new("-") && typed.user_data.as_ref() == Some(file) => {
            return Err(Error::usage(
                "--password-file and --user-data both read standard input",
                "give a file to one of them",
            ));
        }
        Some(file) => read(file)?,
        None if typed.password => ask()?,
        None => return Ok(None),
    };
    if password.is_empty() || password.len() > MAX_BYTES || password.contains(char::is_control) {
        let detail =
            format!("the password must be one line of 1 to {MAX_BYTES} bytes, without control characters");
        return Err(Error::usage(detail, "choose another password"));
    }
    let salt = ring::rand::generate(&ring::rand::SystemRandom::new());
    let salt: [u8; SALT_BYTES] =
        salt.map_err(|_| Error::failed("the system provides no random bytes"))?.expose();
    Ok(Some(holm_api::password::hash(&password, &salt)))
}

fn read(file: &Path) -> Result<String, Error> {
    let text = match file == Path::new("-") {
        true => text_file::read(io::stdin(), 4096),
        false => File::open(file).and_then(|opened| text_file::read(opened, 4096)),
    };
    let text = text.map_err(Error::file("read", file))?;
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err(Error::usage(format!("{} is not valid UTF-8", file.display()), "save the file as UTF-8"));
    }
    let password = text.lines().filter(|line| !line.trim().is_empty()).collect::<Vec<_>>().join("\n");
    // An editor does not show such a space, and the user could not log in without it.
    if password != password.trim() {
        let detail = format!("the password in {} begins or ends with a space", file.display());
        return Err(Error::usage(detail, "remove the space"));
    }
    Ok(password)
}

fn ask() -> Result<String, Error> {
    let prompt = |text| {
        rpassword::prompt_password(text)
            .map_err(|_| Error::usage("--password needs a terminal", "use --password-file"))
    };
    let password = prompt("Console password: ")?;
    match prompt("Repeat the password: ")? == password {
        true => Ok(password),
        false => Err(Error::usage("the two passwords differ", "run the command again")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_lines_are_ignored_and_outer_spaces_are_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let saved = |text: &str| {
            std::fs::write(&file, text).unwrap();
            read(file.path()).ok()
        };
        assert_eq!(saved("\u{feff}correct horse\r\n  \r\n").as_deref(), Some("correct horse"));
        assert_eq!(saved("correct horse \n"), None);
    }
}
