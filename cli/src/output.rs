//! Prints records: `-o table|json|yaml|name`, on stdout. Every write is checked, so that the program ends quietly when
//! the reader closes the pipe.

mod cells;
mod fit;
pub mod record;
pub mod table;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal, Write};
use std::sync::{Mutex, PoisonError};

pub use holm_api::text;
use serde::Serialize;

pub use self::record::Record;
use self::table::Table;
use self::text::Now;
use crate::args::Format;
use crate::error::Error;

/// The format, time and width that a command prints with.
#[derive(Clone, Copy, Debug)]
pub struct Output {
    pub format: Format,
    pub now: Now,
    /// Width of the terminal in columns, to which tables are fitted; none in a pipe.
    pub width: Option<usize>,
}

impl Output {
    /// Output in this format, with the present time.
    pub fn new(format: Format) -> Self {
        let width = terminal_width(libc::STDOUT_FILENO).filter(|_| format == Format::Table);
        Self { format, now: Now::read(), width }
    }

    /// Prints a list.
    ///
    /// # Errors
    /// When stdout cannot be written.
    pub fn list<R: Record>(&self, records: &[R]) -> Result<(), Error> {
        print(&self.render_list(records))
    }

    /// Prints one record; a table shows all its fields, one a line.
    ///
    /// # Errors
    /// When stdout cannot be written.
    pub fn one<R: Record>(&self, record: &R) -> Result<(), Error> {
        print(&self.render_one(record))
    }

    /// Prints the result of a command: the record for programs, a sentence for people.
    ///
    /// # Errors
    /// When stdout cannot be written.
    pub fn done<R: Record>(&self, record: &R, sentence: &str) -> Result<(), Error> {
        match self.format {
            Format::Table => print(&format!("{}\n", cells::adapted(sentence))),
            _ => self.one(record),
        }
    }

    /// As [`Output::done`], for a change that removed items which the user did not name. Formats for programs get the
    /// `losses` as warnings on stderr.
    ///
    /// # Errors
    /// When stdout cannot be written.
    pub fn done_with_losses<R: Record>(
        &self,
        record: &R,
        sentence: &str,
        losses: &[String],
    ) -> Result<(), Error> {
        if self.format != Format::Table {
            warn(losses);
        }
        self.done(record, &losses.iter().fold(sentence.to_owned(), |text, loss| format!("{text}\n{loss}")))
    }

    /// Prints that there is no record: a sentence for people, `null` for programs.
    ///
    /// # Errors
    /// When stdout cannot be written.
    pub fn nothing(&self, sentence: &str) -> Result<(), Error> {
        match self.format {
            Format::Table => print(&format!("{}\n", cells::adapted(sentence))),
            Format::Json | Format::Yaml => print("null\n"),
            Format::Name => Ok(()),
        }
    }

    /// Prints a note for people. Formats for programs keep stderr for warnings and their error.
    pub fn tell(&self, text: &str) {
        if self.format == Format::Table {
            note(text);
        }
    }

    /// The text of a list.
    pub fn render_list<R: Record>(&self, records: &[R]) -> String {
        match self.format {
            Format::Table => {
                let mut table = Table::new(R::COLUMNS);
                for record in records {
                    table.row(record.row(self.now));
                }
                let mut footer = R::footer(records);
                if let Some(width) = self.width {
                    let left_out;
                    (table, left_out) = fit::narrowed(table, R::SPARE, width);
                    if !left_out.is_empty() {
                        footer.push(format!(
                            "columns hidden because the terminal is too narrow: {}",
                            left_out.join(", ")
                        ));
                    }
                }
                let gap = if footer.is_empty() { "" } else { "\n" };
                let footer: String = footer.into_iter().map(|line| line + "\n").collect();
                self.fitted(table.render() + gap + &footer)
            }
            Format::Json => json(&records),
            Format::Yaml => yaml(&records),
            Format::Name => records.iter().map(|record| format!("{}\n", record.name())).collect(),
        }
    }

    fn fitted(&self, text: String) -> String {
        let text = crate::in_cell::before_folding(&text).unwrap_or(text);
        match self.width {
            Some(width) => fit::folded(&text, width),
            None => text,
        }
    }

    /// The text of one record.
    pub fn render_one<R: Record>(&self, record: &R) -> String {
        match self.format {
            Format::Table => self.fitted(record.detail(self.now)),
            Format::Json => json(record),
            Format::Yaml => yaml(record),
            Format::Name => format!("{}\n", record.name()),
        }
    }
}

/// Width in columns of the terminal on this file descriptor, if it is one.
pub fn terminal_width(fd: libc::c_int) -> Option<usize> {
    terminal_size(fd).map(|(columns, _)| columns)
}

/// Columns and rows of the terminal on this file descriptor, if it is one.
pub fn terminal_size(fd: libc::c_int) -> Option<(usize, usize)> {
    let mut size = libc::winsize { ws_row: 0, ws_col: 0, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: TIOCGWINSZ writes one `winsize`, which `size` is, and keeps no pointer.
    let status = unsafe { libc::ioctl(fd, libc::TIOCGWINSZ, &raw mut size) };
    (status == 0 && size.ws_col > 0).then_some((size.ws_col.into(), size.ws_row.into()))
}

/// Pretty JSON and a line end.
pub fn json(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("the API's types are JSON") + "\n"
}

/// One line of JSON, for streams of records.
pub fn json_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("the API's types are JSON") + "\n"
}

/// A YAML document.
pub fn yaml(value: &impl Serialize) -> String {
    serde_yaml_ng::to_string(value).expect("the API's types are YAML")
}

/// Writes to stdout, at once.
///
/// # Errors
/// When stdout cannot be written.
pub fn print(text: &str) -> Result<(), Error> {
    print_bytes(crate::in_cell::output(text).as_deref().unwrap_or(text).as_bytes())
}

/// Writes to stdout, at once.
///
/// # Errors
/// When stdout cannot be written.
pub fn print_bytes(bytes: &[u8]) -> Result<(), Error> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(bytes)?;
    stdout.flush()?;
    Ok(())
}

/// Prints a note for the operator on stderr, apart from the output.
pub fn note(text: &str) {
    note_verbatim(&crate::in_cell::advice(text));
}

/// As [`note`], without adding `--in-cell` to commands.
pub fn note_verbatim(text: &str) {
    // If stderr is closed, nobody can read the note.
    let _ = writeln!(io::stderr(), "{}", crate::secrets::hide_passwords(text));
}

/// Prints the cluster's warnings on stderr, so that stdout has the record alone. A command prints each text once.
pub fn warn(warnings: &[String]) {
    static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    for warning in warnings.iter().filter(|it| printed.insert((*it).clone())) {
        note(&format!("warning: {warning}"));
    }
}

/// Whether stdout is a terminal.
pub fn stdout_is_terminal() -> bool {
    io::stdout().is_terminal()
}
