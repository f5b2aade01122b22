//! The CSV file with one row of variables per cell, as spreadsheets and people save it.

mod rows;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;

use holm_api::quantity;
use holm_api::rollout::RolloutRow;
use holm_site_file::{FILE_BYTES_MAX, FileError};

use self::rows::Row;
use crate::error::Error;
use crate::{output, text_file};

/// The variables that a rollout reads itself.
pub const BUILT_IN: [&str; 3] = ["cell", "window", "time_zone"];
/// The errors of spreadsheets that end without a punctuation mark.
const NOT_AVAILABLE: [&str; 8] = ["N/A", "NV", "N/D", "N/B", "I/T", "YOK", "Н/Д", "GETTING_DATA"];
const DELIMITERS: [u8; 4] = *b",;\t|";
/// Titles and notes may come before the header.
const HEADER_WITHIN_ROWS: usize = 20;
const COLUMNS_MAX: usize = 200;

pub struct Table {
    /// The path as it was typed.
    pub name: String,
    header_line: usize,
    /// Each with its line.
    pub rows: Vec<(usize, RolloutRow)>,
}

impl Table {
    /// `variables` are those of the site file, and `cells` those of the top. Prints the warnings.
    pub fn read(path: &Path, variables: &BTreeSet<String>, cells: &BTreeSet<&str>) -> Result<Self, Error> {
        let bytes = match path == Path::new("-") {
            true => text_file::read_bytes(std::io::stdin(), FILE_BYTES_MAX as u64),
            false => File::open(path).and_then(|file| text_file::read_bytes(file, FILE_BYTES_MAX as u64)),
        };
        let bytes = bytes.map_err(Error::file("read", path))?;
        let (name, mut warnings) = (path.display().to_string(), Vec::new());
        let (header_line, rows) = parse(&bytes, variables, cells, &mut warnings)
            .map_err(|error| Error::failed(format!("{name}, {error}")))?;
        output::warn(&Vec::from_iter(warnings.iter().map(|warning| format!("{name}, {warning}"))));
        Ok(Self { name, header_line, rows })
    }

    /// A misspelt column would otherwise leave its variable at the default.
    pub fn refuse_unknown(&self, unused: &[String], file: &str) -> Result<(), Error> {
        let Some(column) = unused.first() else { return Ok(()) };
        Err(Error::Failed {
            detail: format!(
                "{}, line {}: the column `{column}` is not a variable of {file}",
                self.name, self.header_line
            ),
            hint: Some("check the spelling. To keep a column of notes, begin its name with #".to_owned()),
        })
    }
}

/// `known` has the variables of the site file, and `existing` the names of the cells.
fn parse(
    bytes: &[u8],
    known: &BTreeSet<String>,
    existing: &BTreeSet<&str>,
    warnings: &mut Vec<FileError>,
) -> Result<(usize, Vec<(usize, RolloutRow)>), FileError> {
    let text = rows::decode(bytes, warnings)?;
    let is_header = |row: &Row| row.values.iter().any(|value| normalized(value) == "cell");
    let split = |delimiter: u8| {
        let rows = rows::split(&text, delimiter);
        let header = rows.iter().take(HEADER_WITHIN_ROWS).position(is_header)?;
        Some((rows[header].values.len(), delimiter, header, rows))
    };
    let found = DELIMITERS
        .into_iter()
        .filter_map(split)
        .max_by_key(|(columns, delimiter, ..)| (*columns, *delimiter == b','));
    let (.., header, mut rows) =
        found.ok_or_else(|| FileError::new(1, "the file needs a header with a column `cell`"))?;
    if let Some(row) = rows.iter().find(|row| row.has_unclosed_quote) {
        return Err(FileError::new(
            row.line,
            "a quote is not closed. Add the closing `\"`, or remove the opening one",
        ));
    }
    let (header_line, names) = (rows[header].line, columns(&rows[header], known)?);
    let (mut cells, mut lines) = (Vec::new(), BTreeMap::new());
    for Row { line, values, may_include_rows, .. } in rows.split_off(header + 1) {
        let mut warn = |message: &str| warnings.push(FileError::new(line, message));
        if may_include_rows {
            warn("a note in quotes includes the following lines. If they are rows, remove its quotes");
        }
        if is_note(&values[0]) && !is_note(&names[0]) && !is_spreadsheet_error(&values[0]) {
            let has_values = values[1..].iter().any(|value| !value.is_empty());
            let hides_cell =
                names[0] == "cell" && existing.contains(values[0].trim_start_matches(['#', ' ']));
            let has_space = values[0].trim_start_matches('#').starts_with(' ');
            if hides_cell || has_space || !has_values {
                if hides_cell || has_values || !has_space && values.len() == names.len() {
                    warn("this row is left out as a comment, because it begins with `#`");
                }
                continue;
            }
            if names[0] == "cell" {
                let message = format!(
                    "there is no cell `{}`. If this row is a comment, put a space after the `#`",
                    values[0]
                );
                return Err(FileError::new(line, message));
            }
            warn(
                "this row is used, with `#` as part of its first value. A comment begins with `#` and a space",
            );
        }
        let row = cell_row(&names, values).map_err(|message| FileError::new(line, message))?;
        if let Some(first) = lines.insert(row.cell.clone(), line) {
            return Err(FileError::new(line, format!("cell `{}` is already on line {first}", row.cell)));
        }
        cells.push((line, row));
    }
    // Sorting a spreadsheet can move its header between the rows.
    for row in &rows[..header] {
        if let Some((_, cell)) = names.iter().zip(&row.values).find(|(name, _)| *name == "cell")
            && existing.contains(cell.as_str())
            && !lines.contains_key(cell)
            && !row.values[0].starts_with("# ")
        {
            let message =
                format!("the row of cell `{cell}` is above the header. Move it below line {header_line}");
            return Err(FileError::new(row.line, message));
        }
    }
    if cells.is_empty() {
        Err(FileError::new(header_line, "there is no row below the header"))
    } else {
        Ok((header_line, cells))
    }
}

/// The variable of each column, as the site file spells it.
fn columns(header: &Row, known: &BTreeSet<String>) -> Result<Vec<String>, FileError> {
    let problem = |message: String| FileError::new(header.line, message);
    if header.values.len() > COLUMNS_MAX {
        return Err(problem(format!("the file has more than {COLUMNS_MAX} columns")));
    }
    let mut names = Vec::new();
    for heading in &header.values {
        let plain = normalized(heading);
        let similar: Vec<&String> = known.iter().filter(|name| normalized(name) == plain).collect();
        let name = match similar[..] {
            _ if BUILT_IN.contains(&plain.as_str()) => plain,
            _ if known.contains(heading) => heading.clone(),
            [only] => only.clone(),
            _ => plain,
        };
        if is_spreadsheet_error(heading) {
            return Err(problem(format!(
                "the name of a column is the spreadsheet error `{heading}`. Correct its formula"
            )));
        }
        if !name.is_empty() && !is_note(&name) && names.contains(&name) {
            return Err(problem(format!("the column `{name}` is there twice")));
        }
        names.push(name);
    }
    Ok(names)
}

fn cell_row(names: &[String], values: Vec<String>) -> Result<RolloutRow, String> {
    let mut variables = BTreeMap::new();
    for (at, value) in values.into_iter().enumerate().filter(|(_, value)| !value.is_empty()) {
        match names.get(at).filter(|name| !name.is_empty()) {
            None => {
                return Err(format!(
                    "the value `{value}` is in a column without a name. Put a value with a delimiter in quotes"
                ));
            }
            Some(name) if is_note(name) => {}
            Some(name) if value.contains('\n') => {
                return Err(format!("`{name}` has several lines. Check its quotes"));
            }
            Some(name) if value.rfind('"') == Some(0) => {
                return Err(format!(
                    "the quote in `{name}` is not closed. Close it, and remove any space before it"
                ));
            }
            Some(name) if is_spreadsheet_error(&value) => {
                return Err(format!(
                    "`{name}` has the spreadsheet error `{value}`. Correct its formula, or leave the field empty"
                ));
            }
            Some(name) if let Some(why) = quantity::shortened_number(name, &value) => return Err(why),
            Some(name) => drop(variables.insert(name.clone(), value)),
        }
    }
    let cell = variables.remove("cell").ok_or_else(|| "the column `cell` is empty".to_owned())?;
    Ok(RolloutRow { cell, variables })
}

fn is_note(text: &str) -> bool {
    text.starts_with('#')
}

/// The result of a failed formula, such as `#REF!`, `#NAME?` or LibreOffice's `Err:502`. Spreadsheets translate these words.
fn is_spreadsheet_error(value: &str) -> bool {
    let Some(word) = value.strip_prefix('#') else {
        return value.strip_prefix("Err:").is_some_and(|code| matches!(code.parse::<u16>(), Ok(500..600)));
    };
    let is_capitals = |word: &str| {
        word.contains(char::is_uppercase) && word.chars().all(|c| c.is_uppercase() || "/0_.¡¿".contains(c))
    };
    NOT_AVAILABLE.contains(&word) || word.strip_suffix(['!', '?']).is_some_and(is_capitals)
}

/// `Till Memory` is `till_memory`.
fn normalized(heading: &str) -> String {
    heading.to_lowercase().replace([' ', '-', '\u{a0}'], "_")
}
