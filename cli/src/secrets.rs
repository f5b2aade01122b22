//! Keeps secrets that the user typed or named by mistake out of messages and requests.

use std::ffi::OsString;

use holm_api::ssh_key;

use crate::error::Error;

/// Replaces the password in `address`, which may be malformed or lack its scheme.
pub fn hide_password(address: &str) -> String {
    let start = address.find("://").map_or(0, |at| at + 3);
    let (scheme, rest) = address.split_at(start);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    // `host.example:8080/a@b` has no password, but `user:pass/word@host` has one.
    let is_host = |(host, port): (&str, &str)| {
        (host.contains(['.', '[']) || host == "localhost") && port.parse::<u16>().is_ok()
    };
    let is_plain = !authority.contains('@') && authority.rsplit_once(':').is_some_and(is_host);
    match (authority.find(':'), rest.rfind('@')) {
        (Some(colon), Some(at)) if colon < at && !is_plain => {
            format!("{scheme}{}:***{}", &rest[..colon], &rest[at..])
        }
        _ => address.to_owned(),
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
    fn passwords_are_hidden_even_in_malformed_addresses() {
        for (address, shown) in [
            ("https://anna:secret@host/a.img", "https://anna:***@host/a.img"),
            ("http://anna@shop:se@c/r#et@host:80", "http://anna@shop:***@host:80"),
            ("ftp://anna:12/se cret@host", "ftp://anna:***@host"),
            ("anna:secret@host:7460", "anna:***@host:7460"),
        ] {
            assert_eq!(hide_password(address), shown);
        }
        for address in
            ["http://10.0.0.1:80/a@b", "http://[::1]:80/a@b", "http://host/a:b@c", "ssh://anna@host:22"]
        {
            assert_eq!(hide_password(address), address);
        }
        assert_eq!(hide_passwords("to `s3://a:b@c`: ask x:y@z\n"), "to `s3://a:***@c`: ask x:y@z\n");
    }
}
