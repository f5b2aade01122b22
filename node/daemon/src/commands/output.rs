//! The output of commands.

use std::io::Write;

/// Prints a line to standard output. A closed output is ignored, because it must not interrupt or fail a change to the node.
pub fn print(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
