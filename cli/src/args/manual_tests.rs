//! Checks every `holm` command line in the repository's Markdown files against the parser.

use clap::CommandFactory;
use holm_manual::{Page, check_commands};

use super::Cli;

#[test]
fn documented_holm_commands_parse() {
    let report = check_commands(&Page::all(), Cli::command());
    assert!(report.errors.is_empty(), "{}", report.errors.join("\n"));
    assert!(report.checked > 200, "only {} commands were found", report.checked);
}

#[test]
fn readme_has_at_most_800_words() {
    let words = include_str!("../../../README.md").split_whitespace().count();
    assert!(words <= 800, "the README has {words} words. Move details to the manual");
}
