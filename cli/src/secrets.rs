//! Reads secrets from files, and keeps those that the user typed or named by mistake out of messages and requests.

use std::ffi::OsString;
use std::fs::File;
use std::path::Path;

use holm_api::ssh_key;
pub use holm_store::download::hide_password;

use crate::error::Error;
use crate::text_file;

/// Greatest size of a file with a password or a token.
const FILE_MAX: u64 = 8 * 1024;

/// Reads the only line of a file, or of standard input for `-`.
///
/// # Errors
/// When it cannot be read, or is not one secret.
pub fn read_secret(option: &str, file: &Path) -> Result<String, Error> {
    let text = match file == Path::new("-") {
        true => text_file::read(std::io::stdin(), FILE_MAX),
        false => File::open(file).and_then(|file| text_file::read(file, FILE_MAX)),
    };
    let (what, hint) =
        (format!("{option} {}", file.display()), "use a file with only the secret, on one line");
    let text = text.map_err(|error| Error::usage(format!("cannot read {what}: {error}"), hint))?;
    refuse_private_key(&what, &text, hint)?;
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err(Error::usage(format!("{what} is not in UTF-8 or UTF-16"), "save the file as UTF-8"));
    }
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    match (lines.next(), lines.next()) {
        (Some(secret), None) => Ok(secret.to_owned()),
        (None, _) => Err(Error::usage(format!("{what} is empty"), hint)),
        _ => Err(Error::usage(format!("{what} has more than one line"), hint)),
    }
}

/// Replaces the password of every address in a message.
pub fn hide_passwords(message: &str) -> String {
    let words = message.split_inclusive(char::is_whitespace);
    words.map(|word| if word.contains("://") { hide_password(word) } else { word.to_owned() }).collect()
}

/// Refuses `content` if it has a private key. `what` names its origin for the user.
///
/// # Errors
/// When it has one.
pub fn refuse_private_key(what: &str, content: &str, hint: &str) -> Result<(), Error> {
    match ssh_key::is_private(content) {
        true => Err(Error::usage(format!("{what} is a private key, so it was not sent"), hint)),
        false => Ok(()),
    }
}

/// Refuses a command line with the text of a private key, as from `--keypair "$(cat id_ed25519)"`. A key further inside an
/// argument, or after `--`, belongs to a command for a guest.
///
/// # Errors
/// When an argument is a private key.
pub fn refuse_private_arguments(arguments: impl Iterator<Item = OsString>) -> Result<(), Error> {
    for argument in arguments.take_while(|argument| argument != "--") {
        let argument = argument.to_string_lossy();
        let option =
            argument.split_once('=').filter(|(name, _)| name.starts_with("--") && !name.starts_with("---"));
        let value = option.map_or(&*argument, |(_, value)| value).trim_start();
        if value.starts_with("----") || value.starts_with("PuTTY-") {
            refuse_private_key(
                "an argument",
                value,
                "give the path of the public key file, which ends in .pub",
            )?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_passwords_of_addresses_are_hidden_in_messages() {
        assert_eq!(hide_passwords("to `s3://a:b@c`: ask x:y@z\n"), "to `s3://a:***@c`: ask x:y@z\n");
    }
}
