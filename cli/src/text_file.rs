//! Reads short text files as editors and Windows programs save them.

use std::io::{self, Read};

use crate::output::text;

/// Reads at most `max_bytes` and decodes them.
///
/// # Errors
/// When reading fails, and [`io::ErrorKind::FileTooLarge`] when there are more bytes.
pub fn read(source: impl Read, max_bytes: u64) -> io::Result<String> {
    read_bytes(source, max_bytes).map(|bytes| decode(&bytes))
}

/// Reads at most `max_bytes`.
///
/// # Errors
/// As [`read`].
pub fn read_bytes(source: impl Read, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        let why = format!("the file is too large (the limit is {})", text::bytes(max_bytes));
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(bytes)
}

/// Decodes UTF-8, or UTF-16 as PowerShell writes it. The result has no byte order mark, and its lines end with `\n`.
pub fn decode(bytes: &[u8]) -> String {
    let pairs = bytes.as_chunks::<2>().0.as_flattened();
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => String::from_utf16le_lossy(pairs),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => String::from_utf16be_lossy(pairs),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n")
}
