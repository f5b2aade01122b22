//! Keeps secrets that the user typed or named by mistake out of messages and requests.

use std::ffi::OsString;

use holm_api::ssh_key;
pub use holm_store::download::hide_password;

use crate::error::Error;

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
