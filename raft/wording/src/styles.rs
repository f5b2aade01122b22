//! The styles that a template can give an argument, as in `{max_s|duration}`.

use holm_model::message::Value;
use holm_model::project;

use crate::{TEMPLATES, actions};

const DAY_S: i128 = 86_400;
const UNITS: [(i128, &str); 4] = [(365 * DAY_S, "year"), (DAY_S, "day"), (3_600, "hour"), (60, "minute")];

/// `value` in `style`, or none if the style does not exist or does not suit the value.
pub fn apply(value: &Value, style: &str) -> Option<String> {
    let items = || match value {
        Value::List(items) => items.iter().map(|item| TEMPLATES.join(item, ", ")).collect(),
        one => vec![TEMPLATES.join(one, ", ")],
    };
    Some(match (style, value) {
        ("shell", _) => shell_word(&TEMPLATES.join(value, " ")),
        ("options", _) => items().iter().flat_map(|option| [" ", option]).collect(),
        ("project option", _) if items() == [project::DEFAULT] => String::new(),
        ("project option", _) => format!(" --project {}", TEMPLATES.join(value, " ")),
        ("phase", _) => actions::phase(&TEMPLATES.join(value, " ")).to_owned(),
        ("action", _) => actions::action(&TEMPLATES.join(value, " ")),
        ("or", _) => items().join(" or "),
        ("names", _) => format!("`{}`", items().join("`, `")),
        ("sentences", _) => sentences(&items()),
        ("capital sentences", _) => capitalised(&sentences(&items())),
        ("duration", Value::Number(seconds)) => duration(*seconds),
        (_, Value::Number(number)) => count(*number, style.strip_prefix("count ")?),
        _ => return None,
    })
}

/// Joins the items with full stops. The first item continues the template, so it keeps its first letter.
fn sentences(items: &[String]) -> String {
    let rest = items.iter().skip(1).map(|item| capitalised(item));
    items.first().cloned().into_iter().chain(rest).collect::<Vec<_>>().join(". ")
}

pub fn capitalised(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().map(|first| first.to_uppercase().chain(characters).collect()).unwrap_or_default()
}

/// The duration in the largest unit that divides it.
pub fn duration(seconds: i128) -> String {
    let unit = UNITS.into_iter().find(|(length, _)| seconds > 0 && seconds % length == 0);
    let (length, name) = unit.unwrap_or((1, "second"));
    count(seconds / length, name)
}

pub fn count(number: i128, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Quotes `text` for a POSIX shell, if necessary.
pub fn shell_word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-:@+,".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
