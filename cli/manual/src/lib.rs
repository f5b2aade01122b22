//! Reads the commands and links of the repository's Markdown files, so that tests can check them.

mod commands;
mod links;
mod page;
mod shell;

pub use commands::{Report, check_commands};
pub use links::broken_links;
pub use page::{Code, CodeKind, Page};
