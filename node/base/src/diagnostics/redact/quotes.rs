//! Removes the quotes of `holmd.toml` that earlier releases have left in the journal and in events. They are recognised by their
//! form, because the settings may have been corrected since, or may belong to another node.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::settings::MARK;

/// A text that selects lines quickly, and a pattern whose two groups surround the quote.
const FORMS: [(&str, &str); 5] = [
    (" | ", r"((?:^|: ) *\d+ \| ).+()"),
    ("invalid type: ", r"(invalid type: \w+ ).+(, expected)"),
    ("program=", r#"(program="[\w./-]*[^\w./"-]).*(")"#),
    ("\"program\":", r#"("program":"[\w./-]*[^\w./"-]).*(")"#),
    ("cannot run ", r#"((?:: |"|=)cannot run [\w./-]*[^\w./:-]).*(: [^:]+\(os error)"#),
];

static PATTERNS: LazyLock<[(&str, Regex); 5]> =
    LazyLock::new(|| FORMS.map(|(sign, form)| (sign, Regex::new(form).expect("the patterns are valid"))));

pub fn remove(text: &str) -> String {
    let replacement = ["${1}", MARK, "${2}"].concat();
    let clean = |line: &str| {
        let patterns = PATTERNS.iter().filter(|(sign, _)| line.contains(*sign));
        patterns.fold(line.to_owned(), |line, (_, pattern)| {
            pattern.replace(&line, replacement.as_str()).into_owned()
        })
    };
    text.split_inclusive('\n').map(clean).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_settings_are_removed_from_old_lines() {
        for (before, quote, after) in [
            ("n1 holmd[7]: 12 | ", "command = 'pdu sesame'", "\nnext\n"),
            ("invalid type: string ", "\"pdu sesame\"", ", expected a sequence"),
            ("the host program=\"upscmd ", "-p sesame ups", "\"\n"),
            ("{\"program\":\"upscmd ", "-p sesame ups", "\"}"),
            ("failed: cannot run KEY=", "ses: ame pdu", ": No such file or directory (os error 2)"),
        ] {
            assert_eq!(remove(&format!("{before}{quote}{after}")), format!("{before}[removed]{after}"));
        }
    }

    #[test]
    fn similar_lines_stay() {
        let text = "program=\"systemctl\" vm=\"a\"\nfailed: cannot run pdu: Permission denied (os error 13)\n\
                    Cloud Hypervisor cannot run on n1: /dev/kvm: No such device (os error 19)\n";
        assert_eq!(remove(text), text);
    }
}
