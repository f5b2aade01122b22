//! Removes secrets from the text of a support bundle. Holm logs none, so this is a second line of defence, and covers the output of
//! other programs.

mod quotes;
pub mod settings;

use holm_model::State;
use holm_model::alert::Channel;
use holm_model::backup::Location;

pub use self::settings::MARK;

const TOKEN_PREFIXES: [&str; 3] = ["holm_", "holm-join-", "holm-cell-"];
/// The names of Holm's modules and metrics also begin with a prefix, but are shorter or have only lower-case letters.
const TOKEN_CHARS_MIN: usize = 24;
/// Shorter texts would also match ordinary words.
const SECRET_CHARS_MIN: usize = 4;

pub struct Redactor {
    secrets: Vec<String>,
}

impl Redactor {
    /// Takes the secrets of `state` that are text, and the `passwords` of this node's settings.
    pub fn new(state: &State, passwords: &[String]) -> Self {
        let mut stored = Vec::from_iter(state.top.as_ref().map(|top| &top.secret));
        stored.extend(state.top_link.renewal.next.iter().chain(&state.top_link.renewal.former));
        stored.extend(state.access.sso.as_deref().and_then(|sso| sso.client_secret.as_ref()));
        for target in state.alerts.targets.values() {
            match &target.channel {
                Channel::Webhook(webhook) => stored.extend([&webhook.url].into_iter().chain(&webhook.token)),
                Channel::Email(email) => stored.extend(email.login.as_ref().map(|(_, password)| password)),
            }
        }
        for repository in state.vault.repositories.values() {
            if let Location::Bucket(bucket) = &repository.location {
                stored.extend([&bucket.access_key, &bucket.secret_key]);
            }
        }
        let texts = stored.into_iter().filter_map(|secret| std::str::from_utf8(secret.reveal()).ok());
        // The path of a webhook is its credential, and a server's error may quote it.
        let with_paths = texts.flat_map(|text| {
            [Some(text), text.split_once("://").and_then(|(_, rest)| Some(rest.split_once('/')?.1))]
        });
        Self::of(with_paths.flatten().chain(passwords.iter().map(String::as_str)))
    }

    pub fn of<'a>(secrets: impl IntoIterator<Item = &'a str>) -> Self {
        let mut secrets: Vec<String> =
            secrets.into_iter().filter(|it| it.len() >= SECRET_CHARS_MIN).map(str::to_owned).collect();
        // JSON and the log escape some characters.
        let escaped: Vec<_> =
            secrets.iter().map(|secret| secret.escape_debug().to_string().replace("\\'", "'")).collect();
        secrets.extend(escaped);
        secrets.sort_by(|a, b| b.len().cmp(&a.len()).then(a.cmp(b)));
        secrets.dedup();
        Self { secrets }
    }

    /// For the output of a configured command, which may repeat any of its arguments.
    pub fn of_command(command: &[String]) -> Self {
        let passwords = settings::command_passwords(command);
        let arguments = command.iter().skip(1).filter(|it| !["reboot", "poweroff"].contains(&it.as_str()));
        Self::of(arguments.chain(&passwords).map(String::as_str))
    }

    pub fn redact(&self, text: &str) -> String {
        let text = self.secrets.iter().fold(quotes::remove(text), |text, secret| text.replace(secret, MARK));
        let text = replace_after(&text, "PRIVATE KEY-----\n", |rest| rest.find("-----END"));
        let text = replace_after(&text, "://", |rest| rest.split(['/', '"', ' ', '\n']).next()?.rfind('@'));
        let text = replace_after(&text, "Bearer ", |rest| Some(word(rest).len()));
        TOKEN_PREFIXES.iter().fold(text, |text, prefix| {
            replace_after(&text, prefix, |rest| {
                let word = word(rest);
                (word.len() >= TOKEN_CHARS_MIN
                    && word.contains(|c: char| c.is_ascii_digit() || c.is_ascii_uppercase()))
                .then_some(word.len())
            })
        })
    }
}

fn word(text: &str) -> &str {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_.+/=".contains(c)).next().unwrap_or_default()
}

/// Replaces the `length` bytes that follow each `start`.
fn replace_after(mut text: &str, start: &str, length: impl Fn(&str) -> Option<usize>) -> String {
    let mut result = String::with_capacity(text.len());
    while let Some((before, rest)) = text.split_once(start) {
        let removed = length(rest).unwrap_or(0);
        result.extend([before, start, if removed > 0 { MARK } else { "" }]);
        text = &rest[removed..];
    }
    result + text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_a_command_loses_its_arguments() {
        let redactor = Redactor::of_command(&["pdu", "reboot", "sesame"].map(str::to_owned));
        assert_eq!(redactor.redact("pdu: no reboot with sesame"), "pdu: no reboot with [removed]");
    }

    #[test]
    fn secrets_are_removed_and_other_text_stays() {
        let redactor = Redactor::of(["pa\"ssword", "a"]);
        for (text, expected) in [
            ("x pa\"ssword \"pa\\\"ssword\"", "x [removed] \"[removed]\""),
            (
                "holm_node::agent holm_vm_disk_written_bytes_total",
                "holm_node::agent holm_vm_disk_written_bytes_total",
            ),
            (
                "t=holm_0123456789abcdefABCDEF0123, holm-join-AAAAAAAAAAAAAAAAAAAAAAAAA",
                "t=holm_[removed], holm-join-[removed]",
            ),
            ("http://me:p@ss@proxy:1/a@b https://host/x", "http://[removed]@proxy:1/a@b https://host/x"),
            (
                "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
                "-----BEGIN PRIVATE KEY-----\n[removed]-----END PRIVATE KEY-----\n",
            ),
            ("Authorization: Bearer abc.def", "Authorization: Bearer [removed]"),
        ] {
            assert_eq!(redactor.redact(text), expected);
        }
    }
}
