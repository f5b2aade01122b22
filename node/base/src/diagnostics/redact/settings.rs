//! Finds the secrets in `holmd.toml`. It goes by the names of the keys, so a new command or password needs no change here.

use serde::Serialize;
use toml::Value;

pub const MARK: &str = "[removed]";
/// Parts of the names of keys and options whose values are secret.
const SECRET_NAMES: [&str; 3] = ["pass", "secret", "token"];

/// The settings in TOML, without passwords and without the arguments of commands.
pub fn shown(settings: &impl Serialize) -> String {
    let text = Value::try_from(settings).and_then(|mut value| {
        take_secrets("", &mut value);
        toml::to_string_pretty(&value)
    });
    text.unwrap_or_else(|error| error.to_string())
}

/// The texts of the settings that must not appear in any other file either.
pub fn passwords(settings: &impl Serialize) -> Vec<String> {
    Value::try_from(settings).map(|mut value| take_secrets("", &mut value)).unwrap_or_default()
}

/// The first element of a command, without the arguments that it has if the command was written as one string.
pub fn program(first: &str) -> String {
    match first.split_once(|c: char| !c.is_alphanumeric() && !"/._-".contains(c)) {
        Some((name, _)) => format!("{name} {MARK}"),
        None => first.to_owned(),
    }
}

/// The whole command lines in `command`, and the values of its password options. Other arguments are often ordinary words or
/// addresses, which a log needs.
pub fn command_passwords(command: &[String]) -> Vec<String> {
    let mut found: Vec<&str> =
        command.iter().map(String::as_str).filter(|it| it.trim().contains(char::is_whitespace)).collect();
    let mut is_value = false;
    for word in command.iter().flat_map(|it| it.split_whitespace()) {
        let assigned = word.split_once('=').filter(|(name, _)| is_secret(name)).map(|(_, value)| value);
        let attached = word.strip_prefix("-p").or_else(|| word.strip_prefix("-P"));
        let value = if is_value { Some(word) } else { assigned.or(attached) };
        found.extend(value.map(|it| it.trim_matches(['\'', '"'])).filter(|it| !it.is_empty()));
        is_value = attached == Some("") || (word.starts_with("--") && is_secret(word) && assigned.is_none());
    }
    found.into_iter().map(str::to_owned).collect()
}

/// An error in `text` that names its line and key, but quotes no value. A mistake can put a password into any section.
pub fn without_values(text: &str, error: &toml::de::Error) -> toml::de::Error {
    let cause = match error.message().rsplit_once(", expected") {
        Some((found, expected)) if found.starts_with("invalid type") => format!("expected{expected}"),
        _ => error.message().to_owned(),
    };
    let Some(before) = error.span().and_then(|span| text.get(..span.start)) else {
        return serde::de::Error::custom(cause);
    };
    let assignment = before.rsplit('\n').next().and_then(|line| line.split_once('='));
    let key = assignment
        .map(|(key, _)| key.trim())
        .filter(|key| key.chars().all(|c| c.is_ascii_lowercase() || c == '_'));
    let key = key.map(|key| format!("`{key}`: ")).unwrap_or_default();
    serde::de::Error::custom(format!("line {}: {key}{cause}", before.matches('\n').count() + 1))
}

fn is_secret(name: &str) -> bool {
    let name = name.to_lowercase();
    SECRET_NAMES.iter().any(|part| name.contains(*part)) && !name.ends_with("file")
}

/// Replaces the secrets in the value of `key`, and returns the passwords among them.
fn take_secrets(key: &str, value: &mut Value) -> Vec<String> {
    match value {
        Value::Table(table) => table.iter_mut().flat_map(|(key, value)| take_secrets(key, value)).collect(),
        Value::Array(items) if key.ends_with("command") => {
            let command: Vec<String> = items.iter().filter_map(Value::as_str).map(str::to_owned).collect();
            items.fill(Value::from(MARK));
            if let Some(first) = command.first() {
                items[0] = Value::String(program(first));
            }
            command_passwords(&command)
        }
        Value::Array(items) => items.iter_mut().flat_map(|item| take_secrets(key, item)).collect(),
        Value::String(text) if key.ends_with("command") => {
            command_passwords(&[std::mem::replace(text, MARK.to_owned())])
        }
        Value::String(text) if is_secret(key) => vec![std::mem::replace(text, MARK.to_owned())],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn no_form_of_a_password_is_shown() {
        for line in [
            "cycle_command = ['upscmd', '-p', 'sesame', 'ups']",
            "cycle_command = ['upscmd -p sesame ups']",
            "cycle_command = 'upscmd -psesame ups'",
            "command = ['sh', '-c', 'pdu --password \"sesame\"']",
            "command = ['PASSWORD=sesame', 'pdu']",
            "password = 'sesame'",
            "login = { user = 'anna', password = 'sesame' }",
        ] {
            let settings: toml::Table = toml::from_str(&format!("[ups]\nname = 'rack'\n{line}")).unwrap();
            let text = shown(&settings);
            assert!(text.contains("name = \"rack\"") && !text.contains("sesame"), "{text}");
            let found = passwords(&settings);
            assert_eq!(found.last().map(String::as_str), Some("sesame"), "{line}");
        }
    }

    #[test]
    fn ordinary_command_has_no_passwords() {
        assert!(command_passwords(&["systemctl", "poweroff"].map(str::to_owned)).is_empty());
        assert_eq!(program("/usr/bin/systemctl"), "/usr/bin/systemctl");
    }

    #[test]
    fn error_quotes_no_value_in_any_section() {
        for value in ["'pdu 4711'", "4711", "['-p' '4711']", "['pdu', 4711]"] {
            let text = format!("[reboot]\ncommand = {value}\n");
            let error = toml::from_str::<BTreeMap<String, BTreeMap<String, Vec<String>>>>(&text).unwrap_err();
            let message = without_values(&text, &error).to_string();
            assert!(message.starts_with("line 2: `command`: ") && !message.contains("4711"), "{message}");
        }
    }
}
