//! Reads public SSH keys as people paste them: one line of `authorized_keys`, including options before the key.

use ssh_key::authorized_keys::Entry;
use ssh_key::{HashAlg, PublicKey};

use crate::http::server::{Failure, Result};

/// The key on one line, as `authorized_keys` takes it.
///
/// # Errors
/// Names `field`, and what to give instead.
pub fn read(field: &str, text: &str) -> Result<String> {
    let text = text.trim_start_matches('\u{feff}').trim();
    let refuse = |why: &str| Err(Failure::invalid(field, why));
    if text.contains("PRIVATE KEY") {
        return refuse("is a private key, which nobody else should see: give the file that ends in .pub");
    }
    if text.starts_with("---- BEGIN SSH2") {
        return refuse(
            "is in the format of other SSH programs: `ssh-keygen -i -f FILE` prints it as OpenSSH does",
        );
    }
    if text.lines().filter(|line| !line.trim().is_empty()).count() > 1 {
        return refuse("has several lines: give each key by itself");
    }
    match text.parse::<Entry>() {
        Ok(_) => Ok(text.to_owned()),
        Err(error) => {
            refuse(&format!("is not a public SSH key ({error}): give a line as `ssh-ed25519 AAAA… name`"))
        }
    }
}

/// Fingerprint as `ssh-keygen -l` shows it; empty for a line that is no key.
pub fn fingerprint(line: &str) -> String {
    let key = line.parse::<Entry>().map(PublicKey::from);
    key.map(|key| key.fingerprint(HashAlg::Sha256).to_string()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti anna@till";

    #[test]
    fn a_pasted_key_is_read_with_what_editors_add() {
        for text in [KEY.to_owned(), format!("\u{feff}{KEY}\r\n"), format!("  {KEY}\n\n")] {
            assert_eq!(read("ssh_keys", &text).ok().as_deref(), Some(KEY));
        }
        let limited = format!("from=\"10.0.0.0/8\",no-pty {KEY}");
        assert_eq!(read("ssh_keys", &limited).ok(), Some(limited));
        assert_eq!(fingerprint(KEY), "SHA256:UCUiLr7Pjs9wFFJMDByLgc3NrtdU344OgUM45wZPcIQ");
    }

    #[test]
    fn a_file_that_holds_no_public_key_is_named_for_what_it_is() {
        for (text, why) in [
            ("-----BEGIN OPENSSH PRIVATE KEY-----\nabc", "a private key"),
            ("---- BEGIN SSH2 PUBLIC KEY ----\nabc", "ssh-keygen -i"),
            ("ssh-ed25519 AAAA anna", "not a public SSH key"),
            ("", "not a public SSH key"),
            (&format!("{KEY}\n{KEY}"), "several lines"),
        ] {
            let failure = read("ssh_keys", text).expect_err(text);
            assert!(failure.detail.contains(why), "{}", failure.detail);
            assert_eq!(failure.field.as_deref(), Some("ssh_keys"));
        }
    }
}
