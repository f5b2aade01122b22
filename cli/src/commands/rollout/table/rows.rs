//! Decodes a CSV file and splits it into rows.

use holm_site_file::FileError;

use crate::text_file;

/// The bytes 0x80 to 0x9f of Windows-1252, with NUL for the unassigned ones. All others have the numbers of Unicode.
const WINDOWS_1252: &str = "€\0‚ƒ„…†‡ˆ‰Š‹Œ\0Ž\0\0‘’“”•–—˜™š›œ\0žŸ";

pub struct Row {
    pub line: usize,
    pub values: Vec<String>,
    /// Such a quote has taken in the following lines.
    pub has_unclosed_quote: bool,
    /// Whether a further line of a field has a delimiter. Two stray quotes make one valid field of the rows between them.
    pub may_include_rows: bool,
}

/// Returns text that ends with a line break. Windows-1252 gets a warning, because other code pages look the same.
pub fn decode(bytes: &[u8], warnings: &mut Vec<FileError>) -> Result<String, FileError> {
    let mut text = text_file::decode(bytes);
    let is_unicode = bytes.contains(&0) || bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii());
    if !is_unicode {
        let letter = |byte: &u8| {
            let special = byte.checked_sub(0x80).and_then(|at| WINDOWS_1252.chars().nth(usize::from(at)));
            special.unwrap_or(char::from(*byte))
        };
        text = bytes.iter().map(letter).collect::<String>().replace("\r\n", "\n").replace('\r', "\n");
        warnings.extend(text.lines().zip(1..).find_map(|(content, line)| {
            let example = content.chars().find(|c| !c.is_ascii())?;
            let message = format!("the file is read as Windows-1252, so this line has `{example}`. If that is wrong, save it as UTF-8");
            Some(FileError::new(line, message))
        }));
    }
    match text.lines().position(|line| line.contains([char::REPLACEMENT_CHARACTER, '\0'])) {
        Some(at) => Err(FileError::new(at + 1, "this is not UTF-8 text. Save the file as CSV in UTF-8")),
        None => Ok(text + "\n"),
    }
}

/// The rows that are not empty.
pub fn split(text: &str, delimiter: u8) -> Vec<Row> {
    let mut reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes());
    let (mut rows, mut record) = (Vec::new(), csv::StringRecord::new());
    while reader.read_record(&mut record).expect("the text is UTF-8, and rows can have any length") {
        // The position is that of the empty lines before the row.
        let (line, start) = record.position().map_or((1, 0), |at| (at.line() as usize, at.byte() as usize));
        let written = &text[start..reader.position().byte() as usize];
        // The reader ends an unclosed field at the end of the file or at the next opening quote, without an error.
        let is_closed = |field: &str| written.contains(&format!("\"{}\"", field.replace('"', "\"\"")));
        rows.push(Row {
            line: line + written.bytes().take_while(|byte| *byte == b'\n').count(),
            values: record.iter().map(value).collect(),
            may_include_rows: record
                .iter()
                .flat_map(|it| it.lines().skip(1))
                .any(|it| it.contains(char::from(delimiter))),
            has_unclosed_quote: record
                .iter()
                .any(|it| it.contains('\n') && !is_closed(it) && !is_closed(it.trim_end_matches(' '))),
        });
    }
    rows.retain(|row| row.values.iter().any(|value| !value.is_empty()));
    rows
}

/// The reader keeps the quotes of a value that follows a space.
fn value(field: &str) -> String {
    let text = field.trim();
    let unquoted =
        text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|_| field.starts_with(' '));
    unquoted.unwrap_or(text).to_owned()
}
