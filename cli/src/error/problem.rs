//! Words a problem of the REST API for the command line, with options instead of fields and with advice for `holm`.
//!
//! The `code` and the `field` of the problem select the wording. The API puts `FIELD: ` before a detail about one field,
//! and refers to other fields by their names. Any other text passes unchanged.

use holm_api::{Code, Problem};

use super::units::with_units;
use crate::args::invocation::Invocation;

/// A detail that begins with one of these words continues a sentence whose subject is the field.
const VERBS: [&str; 17] = [
    "must",
    "is",
    "are",
    "has",
    "can",
    "cannot",
    "may",
    "does",
    "needs",
    "requires",
    "contains",
    "applies",
    "names",
    "lists",
    "exceeds",
    "includes",
    "specifies",
];

/// The description of `problem`.
pub fn detail(problem: &Problem, invocation: &Invocation) -> String {
    let field = problem.field.as_deref().unwrap_or_default();
    let Some(argument) = invocation.argument(field) else {
        return with_options(&problem.detail, problem.code, invocation);
    };
    let name = &argument.name;
    if problem.code == Code::UnknownField {
        return format!("the node runs an older release, which does not support {name}");
    }
    let (has_prefix, rest) =
        match problem.detail.strip_prefix(field).and_then(|rest| rest.strip_prefix([':', ' '])) {
            Some(rest) => (problem.detail[field.len()..].starts_with(':'), rest.trim_start()),
            None => (false, problem.detail.as_str()),
        };
    let continues = rest.split(' ').next().is_some_and(|word| VERBS.contains(&word));
    if !has_prefix && !continues {
        return with_options(&problem.detail, problem.code, invocation);
    }
    let rest = with_units(field, &with_options(rest, problem.code, invocation));
    match (continues, argument.is_option()) {
        (true, _) => format!("{name} {rest}"),
        (false, true) => format!("{name}: {rest}"),
        (false, false) => rest,
    }
}

/// The next step. The daemon's hints for these codes are about headers, paths and parameters, which `holm` chooses.
pub fn hint(problem: &Problem, invocation: &Invocation) -> Option<String> {
    let hint = match problem.code {
        Code::Unavailable => {
            "run the command again. If it still fails, run `holm check` to see which nodes are down"
        }
        Code::OutcomeUnknown | Code::Expired => {
            "check whether the change took effect before you run the command again"
        }
        Code::RevisionMismatch => {
            "another request changed the record at the same time. Run the command again"
        }
        Code::KeyReused | Code::TruncatedUpload | Code::RangeNotSatisfiable => "run the command again",
        Code::UnknownField | Code::NoSuchRoute | Code::MethodNotAllowed => {
            "the node may run an older release than `holm`. Run `holm check` to compare the versions"
        }
        Code::Compacted if problem.field.as_deref() == Some("since") => {
            "run `holm events` without --since to see all events that the node still stores"
        }
        _ => return problem.hint.as_deref().map(|hint| with_options(hint, problem.code, invocation)),
    };
    Some(hint.to_owned())
}

/// Replaces the names of fields in `text`, such as `min_unit`, `` `count` `` or `` `disk_loss: refuse` ``.
fn with_options(text: &str, code: Code, invocation: &Invocation) -> String {
    // Other problems quote the names of records, which can be any word.
    let is_about_fields = matches!(code, Code::InvalidField | Code::MissingField | Code::InvalidQuery);
    let option = |word: &str, is_quoted: bool| {
        let is_field = (word.contains('_') || (is_quoted && is_about_fields))
            && word.chars().all(|c| c.is_ascii_lowercase() || c == '_')
            && !invocation.has_value(word);
        let argument = invocation.argument(word).filter(|argument| is_field && argument.is_option());
        argument.map(|argument| argument.name.as_str())
    };
    let mut result = String::new();
    let mut rest = text;
    loop {
        let quote = rest.split_once('`').and_then(|(before, after)| Some((before, after.split_once('`')?)));
        for word in quote.map_or(rest, |(before, _)| before).split_inclusive([' ', ',']) {
            let bare = word.trim_end_matches([' ', ',', '.']);
            result.extend([option(bare, false).unwrap_or(bare), &word[bare.len()..]]);
        }
        let Some((_, (quoted, after))) = quote else { return result };
        let (field, value) = quoted.split_once(": ").unwrap_or((quoted, "true"));
        result += &match option(field, true) {
            Some(name) if value == "true" => name.to_owned(),
            Some(name) if value != "false" => format!("`{name} {value}`"),
            _ => format!("`{quoted}`"),
        };
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::invocation::tests::invocation;

    fn problem(code: Code, field: &str, detail: &str) -> Problem {
        let problem = serde_json::json!({
            "type": "", "title": "", "status": code.status(), "code": code, "detail": detail, "field": field,
            "request_id": "", "hint": "send it again with the same Idempotency-Key",
        });
        serde_json::from_value(problem).unwrap()
    }

    #[test]
    fn details_name_options_instead_of_fields() {
        for (line, field, sent, shown) in [
            ("vm create", "count", "count: must be at least 1", "--count must be at least 1"),
            ("vm create", "atomic", "atomic: needs `count`", "--atomic needs --count"),
            ("vm create", "name", "name: must not be a number", "<NAME> must not be a number"),
            ("vm create", "networks[0].ip", "networks[0].ip: 1.2 is short", "--ip: 1.2 is short"),
            ("vm create", "availability", "set `disk_loss: recreate`", "set `--disk-loss recreate`"),
            (
                "vm create --kernel image",
                "kernel",
                "kernel: `image` is a disk",
                "--kernel: `image` is a disk",
            ),
            ("vm create", "image", "image `x` does not exist", "image `x` does not exist"),
            (
                "vm backup",
                "max_pause_s",
                "is 0, must be 1 to 3600",
                "--max-pause is 0 seconds, must be 1 second to 1 hour",
            ),
            (
                "node set-inventory",
                "inventory",
                "inventory: VCPU: min_unit, total.",
                "VCPU: --min-unit, total.",
            ),
            ("vm stop", "id", "id: is `taken", "id: is `taken"),
        ] {
            assert_eq!(detail(&problem(Code::InvalidField, field, sent), &invocation(line)), shown);
        }
    }

    #[test]
    fn unknown_field_reports_an_older_release() {
        let problem = problem(Code::UnknownField, "any_node", "unknown field `any_node`");
        let expected = "the node runs an older release, which does not support --any-node";
        assert_eq!(detail(&problem, &invocation("vm set")), expected);
    }

    #[test]
    fn advice_about_headers_is_replaced() {
        for code in [Code::Unavailable, Code::OutcomeUnknown, Code::RevisionMismatch, Code::KeyReused] {
            let hint = hint(&problem(code, "If-Match", ""), &invocation("vm set")).unwrap();
            assert!(hint.to_lowercase().contains("run the command again"), "{code}: {hint}");
        }
    }
}
