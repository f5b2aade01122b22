//! `--in-cell`: chooses the cell, refuses the commands that cannot run there, and adds the option to advised commands.

use std::sync::OnceLock;

use clap::Subcommand;
use holm_api::Code;

use crate::args::{Format, Noun};
use crate::client::Client;
use crate::error::Error;

pub const VARIABLE: &str = "HOLM_IN_CELL";
const NAME_BYTES_MAX: usize = 255;

/// Where a command runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    AnyCluster,
    ThisMachine,
    Top,
    /// In a cell, but not over the connection that it changes.
    AtSite,
}

/// `command` begins with the words after `holm`.
fn place(command: &str) -> Place {
    let words: Vec<&str> = command.split([' ', '`', '\n']).take(3).collect();
    match words[..] {
        ["completion" | "manual" | "dev" | "login" | "logout" | "context", ..]
        | ["site", "schema", ..]
        | ["backup", "recover", ..]
        | ["cluster", "backup", "verify"]
        | ["support-bundle", "--local", ..] => Place::ThisMachine,
        ["cell", "top", ..] => Place::AnyCluster,
        ["cell", "join" | "leave" | "reconnect", ..] => Place::AtSite,
        ["cell" | "rollout", ..] | ["quota", "lend", ..] | ["vm", "move", ..] | ["image", "push", ..] => {
            Place::Top
        }
        _ => Place::AnyCluster,
    }
}

/// The cell in which `command` runs: the typed one, else that of the environment.
///
/// # Errors
/// When the name is invalid, or the command cannot run in a cell.
pub fn choose(command: &str, typed: Option<&str>) -> Result<Option<String>, Error> {
    let from_env = std::env::var_os(VARIABLE).map(|name| name.to_string_lossy().into_owned());
    chosen(command, typed, from_env.as_deref())
}

fn chosen(command: &str, typed: Option<&str>, from_env: Option<&str>) -> Result<Option<String>, Error> {
    let place = place(command);
    let (source, remove, name) = match (typed, from_env) {
        (Some(name), _) => ("--in-cell", "omit --in-cell", name),
        (None, Some(name)) if !name.is_empty() && place != Place::ThisMachine => {
            (VARIABLE, "run `unset HOLM_IN_CELL`", name)
        }
        (None, _) => return Ok(None),
    };
    let is_name = name.len() <= NAME_BYTES_MAX
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if !is_name {
        let hint = "run `holm cell list` on the top to see its cells";
        return Err(Error::usage(format!("{source} {name:?} is not a valid cell name"), hint));
    }
    let (why, hint) = match place {
        Place::AnyCluster => return Ok(Some(name.to_owned())),
        Place::ThisMachine => ("works on this machine", remove),
        Place::Top => ("runs on the top itself", remove),
        Place::AtSite => {
            ("changes the cell's connection to its top", "run the command on a node of the cell")
        }
    };
    Err(Error::usage(format!("{source} does not apply to `holm {command}`, which {why}"), hint))
}

/// The cell that this process has reached, and the format of its output.
static ENTERED: OnceLock<(String, Format)> = OnceLock::new();

/// Checks that the client's cell, if it has one, responds. Earlier messages are about the top, and later ones about the cell.
///
/// # Errors
/// When the top refuses the caller or cannot reach the cell.
pub async fn enter(client: &Client, format: Format) -> Result<(), Error> {
    let Some(cell) = client.cell() else { return Ok(()) };
    // Every release has this route, so only the top can be too old.
    match client.open("/v1/whoami").await {
        Ok(_) => {
            advise_in(cell, format);
            Ok(())
        }
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => Err(Error::Failed {
            detail: format!("cannot reach cell `{cell}`, because the top runs a release without --in-cell"),
            hint: Some("upgrade every node of the top, or run the command on a node of the cell".to_owned()),
        }),
        Err(error) => Err(error),
    }
}

/// Makes all further advice name this cell.
pub fn advise_in(cell: &str, format: Format) {
    ENTERED.get_or_init(|| (cell.to_owned(), format));
}

/// Stands for the space after `holm` in a user's text until it is printed. Unicode reserves it for internal use.
const MASKED: &str = "holm\u{fdd0}";

/// A message whose commands name the cell, so that a pasted command does not act on the top.
pub fn advice(text: &str) -> String {
    ENTERED
        .get()
        .map_or_else(|| text.to_owned(), |(cell, _)| with_option(text, cell).replace(MASKED, "holm "))
}

/// A cell's own message, for a user of its top.
pub fn from_cell(text: &str, cell: &str) -> String {
    with_option(&text.replace("holm --in-cell CELL ", "holm "), cell)
}

/// As [`advice`], for stdout. The formats for programs print records unchanged.
pub fn output(text: &str) -> Option<String> {
    cell_of_tables().map(|_| advice(text))
}

/// Adds the option to text that is folded before it is printed, because a folded command cannot be recognised.
pub fn before_folding(text: &str) -> Option<String> {
    cell_of_tables().map(|cell| with_option(text, cell))
}

/// Marks text that a user wrote, so that the commands in it are printed unchanged.
pub fn verbatim(text: &str) -> String {
    cell_of_tables().map_or_else(|| text.to_owned(), |_| text.replace("holm ", MASKED))
}

fn cell_of_tables() -> Option<&'static str> {
    ENTERED.get().filter(|(_, format)| *format == Format::Table).map(|(cell, _)| cell.as_str())
}

/// The texts that can precede an advised command. `\n` with a backslash is a line end in JSON.
const LEADS: [&str; 9] = ["`", "\n", "\\n", "  ", "\"", "$(", ": ", "| ", "&& "];

fn with_option(text: &str, cell: &str) -> String {
    let mut parts = text.split("holm ");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for command in parts {
        let first = command.split([' ', '`', '\n']).next().unwrap_or_default();
        let is_advised = result.is_empty() || LEADS.iter().any(|lead| result.ends_with(*lead));
        let is_command = Noun::has_subcommand(first) || matches!(first, "--project" | "--stale");
        result += "holm ";
        if is_advised && is_command && matches!(place(command), Place::AnyCluster | Place::AtSite) {
            result.extend(["--in-cell ", cell, " "]);
        }
        result += command;
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advised_commands_name_the_cell_once() {
        let text = "run `holm check` or\n  holm vm ssh a -- ls";
        let expected = "run `holm --in-cell b check` or\n  holm --in-cell b vm ssh a -- ls";
        assert_eq!(with_option(text, "b"), expected);
        assert_eq!(from_cell("`holm --in-cell CELL trash list`", "b"), "`holm --in-cell b trash list`");
        for kept in [
            expected,
            "`holm quota lend b VMS=1`",
            "`holm login`",
            "`holm --version`",
            "stockholm vm 2",
            "my holm vm",
        ] {
            assert_eq!(with_option(kept, "b"), kept);
        }
    }

    #[test]
    fn command_never_falls_back_to_the_top() {
        for (command, typed, from_env, expected) in [
            ("vm list", Some("a"), Some("b"), Ok(Some("a"))),
            ("cell top", None, Some("b"), Ok(Some("b"))),
            ("vm list", None, Some(""), Ok(None)),
            ("login", None, Some("b"), Ok(None)),
            ("login", Some("a"), None, Err(2)),
            ("vm list", Some(""), None, Err(2)),
            ("vm list", None, Some("a/b"), Err(2)),
            ("rollout start", None, Some("b"), Err(2)),
            ("cell leave", Some("a"), None, Err(2)),
        ] {
            let found = chosen(command, typed, from_env).map_err(|error| error.exit_code());
            assert_eq!(found, expected.map(|cell| cell.map(str::to_owned)), "{command}");
        }
    }
}
