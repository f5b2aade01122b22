//! Checks the command lines in Markdown files against a program's own parser, without running them.

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::page::{CodeKind, Page};
use crate::shell;

/// The result of checking one program's command lines.
#[derive(Debug, Default)]
pub struct Report {
    /// The number of command lines that were found.
    pub checked: usize,
    /// The place, the text and the parser's error for each invalid one.
    pub errors: Vec<String>,
}

/// Parses every command line in `pages` that calls the program of `parser`.
pub fn check_commands(pages: &[Page], mut parser: clap::Command) -> Report {
    let mut report = Report::default();
    let program = parser.get_name().to_owned();
    for page in pages {
        for code in &page.code {
            for words in shell::commands(&code.text).into_iter().filter(|words| words[0] == program) {
                report.checked += 1;
                let Err(error) = parser.try_get_matches_from_mut(&words) else { continue };
                let is_mention = code.kind == CodeKind::Inline && is_incomplete(&error);
                if error.use_stderr() && !is_mention {
                    let place = format!("{}:{}", page.path.display(), code.line);
                    report.errors.push(format!("{place}: {}\n{error}", words.join(" ")));
                }
            }
        }
    }
    report
}

/// Whether the only fault is a missing part, or a placeholder such as `SIZE` where the parser expects a real value.
fn is_incomplete(error: &clap::Error) -> bool {
    let is_placeholder = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => {
            text.is_empty() || text.contains(char::is_uppercase) && !text.contains(char::is_lowercase)
        }
        _ => false,
    };
    match error.kind() {
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => true,
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => is_placeholder(ContextKind::InvalidValue),
        ErrorKind::InvalidSubcommand => is_placeholder(ContextKind::InvalidSubcommand),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use clap::{Arg, Command, value_parser};

    use super::*;

    fn is_accepted(markdown: &str) -> bool {
        let size = Arg::new("size").long("size").value_parser(value_parser!(u32));
        let create = Command::new("create").arg(Arg::new("name").required(true)).arg(size);
        let parser = Command::new("tool").subcommand_required(true).subcommand(create);
        let report = check_commands(&[Page::parse("a.md", markdown)], parser);
        assert_eq!(report.checked, 1, "{markdown}");
        report.errors.is_empty()
    }

    #[test]
    fn blocks_need_complete_commands_and_sentences_do_not() {
        for (command, in_block, in_sentence) in [
            ("tool create a --size 1", true, true),
            ("tool create --help", true, true),
            ("tool", false, true),
            ("tool create", false, true),
            ("tool create --size", false, true),
            ("tool create a --size N", false, true),
            ("tool COMMAND", false, true),
            ("tool make a", false, false),
            ("tool create a --sise 1", false, false),
            ("tool create a --size big", false, false),
            ("tool create a --size 1.5", false, false),
        ] {
            assert_eq!(is_accepted(&format!("```sh\nother x\n{command}\n```")), in_block, "{command}");
            assert_eq!(is_accepted(&format!("Run `{command}`.")), in_sentence, "{command}");
        }
    }
}
