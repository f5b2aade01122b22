//! Words a problem of the REST API for the command line, with options instead of fields and with advice for `holm`.
//!
//! The `code`, `field` and `field_error` of the problem select the wording. Identifiers of other fields become their options,
//! and any other text passes unchanged.

use holm_api::{Code, Problem};

use crate::args::invocation::Invocation;

/// The description of `problem`.
pub fn detail(problem: &Problem, invocation: &Invocation) -> String {
    let field = problem.field.as_deref().unwrap_or_default();
    let Some(argument) = invocation.argument(field) else {
        return with_options(&problem.detail, problem.code, invocation);
    };
    let name = &argument.name;
    if problem.code == Code::UnknownField || is_unknown_parameter(problem) {
        return format!("the node runs an older release, which does not support {name}");
    }
    // An older daemon sends only the detail, in which the field's name gives the unit. The option gets its own line.
    let Some(error) = &problem.field_error else {
        return with_options(&problem.detail, problem.code, invocation);
    };
    let rest = with_options(&error.text, problem.code, invocation);
    match (error.continues_name, argument.is_option()) {
        (true, _) => format!("{name} {rest}"),
        (false, true) => format!("{name}: {rest}"),
        (false, false) => rest,
    }
}

/// An unknown query parameter has the same code as an invalid value.
fn is_unknown_parameter(problem: &Problem) -> bool {
    problem.code == Code::InvalidQuery
        && problem
            .field
            .as_ref()
            .is_some_and(|field| problem.detail.contains(&format!("unknown field `{field}`")))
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
            "the node may run an older release than `holm`. Run `holm check` to compare the versions, and upgrade it"
        }
        Code::InvalidQuery if is_unknown_parameter(problem) => {
            "upgrade the cluster, or omit the option. Run `holm check` to compare the versions"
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
    fn unknown_parameter_advises_an_upgrade() {
        let typed = invocation("access audit");
        for field in ["vm", "until", "cell"] {
            let sent = problem(Code::InvalidQuery, field, &format!("{field}: unknown field `{field}`"));
            assert!(detail(&sent, &typed).ends_with(&format!("does not support --{field}")));
            assert!(hint(&sent, &typed).unwrap().starts_with("upgrade"));
        }
        assert!(!is_unknown_parameter(&problem(Code::InvalidQuery, "until", "not a valid time")));
    }

    #[test]
    fn details_name_options_instead_of_fields() {
        for (line, field, text, continues_name, shown) in [
            ("vm create", "count", "must be at least 1", true, "--count must be at least 1"),
            ("vm create", "count", "muss positiv sein", true, "--count muss positiv sein"),
            ("vm create", "atomic", "needs `count`", true, "--atomic needs --count"),
            ("vm create", "name", "must not be a number", true, "<NAME> must not be a number"),
            ("vm create", "networks[0].ip", "1.2 is short", false, "--ip: 1.2 is short"),
            ("vm create", "count", "set `disk_loss: recreate`", false, "--count: set `--disk-loss recreate`"),
            ("vm create --kernel image", "kernel", "`image` is a disk", false, "--kernel: `image` is a disk"),
            ("node set-inventory", "inventory", "VCPU: min_unit, total.", false, "VCPU: --min-unit, total."),
            ("vm stop", "id", "is `taken", true, "id: is `taken"),
        ] {
            let mut sent = problem(Code::InvalidField, field, &format!("{field}: {text}"));
            sent.field_error = Some(holm_api::problem::FieldError { text: text.to_owned(), continues_name });
            assert_eq!(detail(&sent, &invocation(line)), shown);
        }
    }

    #[test]
    fn detail_of_an_older_daemon_keeps_its_field() {
        let sent = problem(Code::InvalidField, "max_pause_s", "max_pause_s: must be 1 to 3600");
        assert_eq!(detail(&sent, &invocation("vm backup")), "max_pause_s: must be 1 to 3600");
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
