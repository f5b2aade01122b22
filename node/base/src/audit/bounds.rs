//! Limits what a record may contain.

/// One request, such as a drain, can change many records.
pub(super) const NAMES_MAX: usize = 8;
pub(super) const VMS_MAX: usize = 32;
/// Beginnings of secrets, which people may paste where a name belongs.
const SECRETS: [&str; 4] = ["holm_", "holm-join-", "holm-cell-", "holm-login-"];

pub(super) fn without_secrets(text: &str) -> String {
    let (mut clean, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((at, beginning)) =
        SECRETS.iter().filter_map(|secret| Some((rest.find(secret)?, secret.len()))).min()
    {
        let (before, secret) = rest.split_at(at + beginning);
        clean.push_str(before);
        clean.push('…');
        rest = secret.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-_.".contains(c));
    }
    clean + rest
}
