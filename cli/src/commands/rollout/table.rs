//! The CSV file with one row of variables per cell, as spreadsheets and people save it.

use std::collections::BTreeMap;
use std::path::Path;

use holm_api::rollout::RolloutRow;
use holm_site_file::{FILE_BYTES_MAX, FileError};

use crate::commands::site::file::read_text;
use crate::error::Error;

const DELIMITERS: [u8; 4] = *b",;\t|";
/// Titles and notes may come before the header.
const HEADER_WITHIN_ROWS: usize = 20;
const COLUMNS_MAX: usize = 200;

/// The line and the values of a row.
type Row = (usize, Vec<String>);

pub struct Table {
    /// The path as it was typed.
    pub name: String,
    header_line: usize,
    /// Each with its line.
    pub rows: Vec<(usize, RolloutRow)>,
}

impl Table {
    pub fn read(path: &Path) -> Result<Self, Error> {
        let text = read_text(path, FILE_BYTES_MAX).map_err(Error::file("read", path))?;
        let name = path.display().to_string();
        let (header_line, rows) = parse(&text).map_err(|error| Error::failed(format!("{name}, {error}")))?;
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

fn parse(text: &str) -> Result<(usize, Vec<(usize, RolloutRow)>), FileError> {
    let is_header = |(_, values): &Row| values.iter().any(|value| variable(value) == "cell");
    let split = |delimiter: u8| {
        let rows = rows(text, delimiter);
        let header = rows.iter().take(HEADER_WITHIN_ROWS).position(is_header)?;
        Some((rows[header].1.len(), delimiter == b',', header, rows))
    };
    let found =
        DELIMITERS.into_iter().filter_map(split).max_by_key(|(columns, is_comma, ..)| (*columns, *is_comma));
    let (.., header, rows) =
        found.ok_or_else(|| FileError::new(1, "the file needs a header with a column `cell`"))?;
    let (header_line, names) =
        (rows[header].0, Vec::from_iter(rows[header].1.iter().map(|name| variable(name))));
    if names.len() > COLUMNS_MAX {
        return Err(FileError::new(header_line, format!("the file has more than {COLUMNS_MAX} columns")));
    }
    let is_note = |name: &str| name.starts_with('#');
    if let Some((_, name)) = names
        .iter()
        .enumerate()
        .find(|(at, name)| !name.is_empty() && !is_note(name) && names[..*at].contains(name))
    {
        return Err(FileError::new(header_line, format!("the column `{name}` is there twice")));
    }
    let (mut cells, mut lines) = (Vec::new(), BTreeMap::new());
    for (line, values) in
        rows.into_iter().skip(header + 1).filter(|(_, values)| !is_note(&values[0]) || is_note(&names[0]))
    {
        let (problem, mut variables) = (|message: String| FileError::new(line, message), BTreeMap::new());
        for (at, value) in values.into_iter().enumerate().filter(|(_, value)| !value.is_empty()) {
            match names.get(at).filter(|name| !name.is_empty()) {
                None => {
                    return Err(problem(format!(
                        "the value `{value}` is in a column without a name. Put a value with a delimiter in quotes"
                    )));
                }
                Some(name) if is_note(name) => {}
                Some(name) if value.contains('\n') => {
                    return Err(problem(format!("`{name}` has several lines. Check its quotes")));
                }
                Some(name) => drop(variables.insert(name.clone(), value)),
            }
        }
        let cell =
            variables.remove("cell").ok_or_else(|| problem("the column `cell` is empty".to_owned()))?;
        if let Some(first) = lines.insert(cell.clone(), line) {
            return Err(problem(format!("cell `{cell}` is already on line {first}")));
        }
        cells.push((line, RolloutRow { cell, variables }));
    }
    if cells.is_empty() {
        Err(FileError::new(header_line, "there is no row below the header"))
    } else {
        Ok((header_line, cells))
    }
}

/// The rows that are not empty.
fn rows(text: &str, delimiter: u8) -> Vec<Row> {
    let mut reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes());
    let row = |record: csv::StringRecord| {
        // The position is that of the empty lines before the row.
        let (line, byte) = record.position().map_or((1, 0), |at| (at.line() as usize, at.byte() as usize));
        let empty_lines = text.as_bytes()[byte..].iter().take_while(|byte| **byte == b'\n').count();
        (line + empty_lines, Vec::from_iter(record.iter().map(value)))
    };
    reader
        .records()
        .flatten()
        .map(row)
        .filter(|(_, values)| values.iter().any(|value| !value.is_empty()))
        .collect()
}

/// The reader keeps the quotes of a value that follows a space.
fn value(field: &str) -> String {
    let text = field.trim();
    let unquoted =
        text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|_| field.starts_with(' '));
    unquoted.unwrap_or(text).to_owned()
}

/// `Till Memory` is the variable `till_memory`.
fn variable(heading: &str) -> String {
    heading.to_lowercase().replace([' ', '-', '\u{a0}'], "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spreadsheets_give_the_same_rows() {
        for text in [
            "cell,till_memory\nberlin,2G\nbonn,\n",
            "sep=;\nCell;Till Memory;# Owner\nberlin;2G;Kim\n;;\nbonn;;\n",
            "Our shops\n\ncell\ttill_memory\t\n# north\n berlin \t\"2G\"\t\nbonn",
            "cell, till_memory\nberlin, \"2G\"\nbonn\n",
        ] {
            let rows = parse(text).unwrap().1;
            let shown =
                Vec::from_iter(rows.iter().map(|(_, row)| format!("{} {:?}", row.cell, row.variables)));
            assert_eq!(shown, [r#"berlin {"till_memory": "2G"}"#, "bonn {}"], "{text}");
        }
    }

    #[test]
    fn mistakes_name_their_line() {
        for (text, expected) in [
            ("name,memory\nberlin,2G", "line 1: the file needs a header with a column `cell`"),
            ("cell,a,A\nberlin,1,2", "line 1: the column `a` is there twice"),
            ("cell,a\nberlin,1\n\nberlin,2", "line 4: cell `berlin` is already on line 2"),
            ("cell,a\nberlin,1,5G", "line 2: the value `5G` is in a column without a name"),
            ("cell,a\nberlin,\"1\nbonn,2", "line 2: `a` has several lines"),
            ("cell,a\n,1", "line 2: the column `cell` is empty"),
            ("cell,a\n", "line 1: there is no row below the header"),
        ] {
            let error = parse(text).err().unwrap().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
