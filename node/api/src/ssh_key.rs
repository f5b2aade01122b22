//! Reads public SSH keys as people paste them: one line of `authorized_keys`, including options before the key. The CLI
//! uses this too, so that it never sends anything but a public key.

use std::fmt;

use ssh_key::authorized_keys::ConfigOpts;
use ssh_key::{HashAlg, PublicKey};

/// Why a text is not a public key. The message follows the name of the field or file, and never quotes the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Private,
    Rfc4716,
    Several,
    Invalid,
}

impl std::error::Error for Refusal {}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Private => "is a private key, which must stay secret. Use the file that ends in .pub",
            Self::Rfc4716 => "is not in OpenSSH format. Convert it with `ssh-keygen -i -f FILE`",
            Self::Several => {
                "has several lines that are not comments. Provide one key at a time, on one line"
            }
            Self::Invalid => "is not a public SSH key. Provide a line such as `ssh-ed25519 AAAA… name`",
        })
    }
}

/// Whether `text` has a private key in the format of OpenSSH, PEM, PGP, ssh.com, PuTTY or SSH 1.
pub fn is_private(text: &str) -> bool {
    // The last one is `openssh-key-v1` in base64, for a key that was pasted without its first line.
    let marks = ["PuTTY-User-Key-File-", "Private-Lines:", "SSH PRIVATE KEY FILE", "b3BlbnNzaC1rZXktdjE"];
    let is_armor =
        |line: &str| line.contains("PRIVATE KEY") && (line.contains("BEGIN ") || line.contains("END "));
    text.lines().any(is_armor) || marks.iter().any(|mark| text.contains(mark))
}

/// Returns the key in `text` as one line. Empty lines and comment lines are dropped, and tabs become spaces.
///
/// # Errors
/// When `text` is not exactly one public key.
pub fn read(text: &str) -> Result<String, Refusal> {
    if is_private(text) {
        return Err(Refusal::Private);
    }
    let lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']).map(str::trim);
    let lines: Vec<_> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    match lines.as_slice() {
        [first, ..] if first.starts_with("---- BEGIN SSH2") => Err(Refusal::Rfc4716),
        [line] => parse(line).map(|(line, _)| line).ok_or(Refusal::Invalid),
        lines if lines.iter().any(|line| parse(line).is_some()) => Err(Refusal::Several),
        _ => Err(Refusal::Invalid),
    }
}

/// Fingerprint as `ssh-keygen -l` shows it, or empty for a line that is not a key.
pub fn fingerprint(line: &str) -> String {
    parse(line).map(|(_, key)| key.fingerprint(HashAlg::Sha256).to_string()).unwrap_or_default()
}

/// Parses `[OPTIONS] TYPE BASE64 [COMMENT]`, and returns the line with single spaces between these fields.
fn parse(line: &str) -> Option<(String, PublicKey)> {
    let without_options = |line| {
        let (kind, rest) = split_field(line);
        let (data, comment) = split_field(rest);
        let key = PublicKey::from_openssh(&format!("{kind} {data}")).ok()?;
        Some((format!("{kind} {data} {}", comment.replace('\t', " ")).trim_end().to_owned(), key))
    };
    without_options(line).or_else(|| {
        let (options, rest) = split_field(line);
        let (rest, key) = without_options(rest)?;
        // OpenSSH allows spaces between quotes, which are the only ones in this field. The crate refuses them.
        ConfigOpts::new(options.replace(' ', "_")).ok().map(|_| (format!("{options} {rest}"), key))
    })
}

/// Splits `text` at the first white space outside double quotes.
fn split_field(text: &str) -> (&str, &str) {
    let (mut is_quoted, mut previous) = (false, ' ');
    let end = text.find(|c: char| {
        is_quoted ^= c == '"' && previous != '\\';
        previous = c;
        c.is_whitespace() && !is_quoted
    });
    let (field, rest) = text.split_at(end.unwrap_or(text.len()));
    (field, rest.trim_start())
}
