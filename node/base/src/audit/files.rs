//! The two files of a stream: the current one and its older half. Positions rise from line to line. Also the marker of
//! an open log.

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use holm_vmm::bounded_log::previous;
use holm_vmm::durable::{self, Sync};

use super::stream::{Position, content, time};

/// The size of a batch on a link of unknown speed. It takes about 5 seconds at 64 kbit/s.
pub const BATCH_BYTES: usize = 32 << 10;
/// The end of a file that contains at least one whole line.
pub const TAIL_BYTES: u64 = 64 << 10;
/// The search for a position reads a range of this size line by line.
const SCAN_BYTES: u64 = 8 << 10;
const MODE: u32 = 0o600;

/// An empty file that exists from the daemon's start until its log is closed.
pub struct Marker(PathBuf);

impl Marker {
    pub fn new(data_dir: &Path) -> Self {
        Self(data_dir.join("audit.open"))
    }

    pub fn exists(&self) -> bool {
        self.0.try_exists().unwrap_or(true)
    }

    pub fn create(&self) -> io::Result<()> {
        OpenOptions::new().create(true).append(true).mode(MODE).open(&self.0)?;
        durable::sync_parent(&self.0)
    }

    pub fn remove(&self) -> io::Result<()> {
        std::fs::remove_file(&self.0)?;
        durable::sync_parent(&self.0)
    }
}

pub struct Files {
    pub current: PathBuf,
    pub older: PathBuf,
}

impl Files {
    pub fn new(current: PathBuf) -> Self {
        Self { older: previous(&current), current }
    }

    /// The position of the last record that has one.
    pub fn last(&self) -> io::Result<Position> {
        for path in [&self.current, &self.older] {
            for bytes in [TAIL_BYTES, u64::MAX] {
                if let Some(last) = tail(path, bytes)?.lines().rev().find_map(Position::of) {
                    return Ok(last);
                }
            }
        }
        Ok(Position::default())
    }

    /// Gives positions to the records that an earlier release has written, and returns the last position.
    pub fn number_earlier_records(&self) -> io::Result<Position> {
        let is_earlier =
            |line: &str| time(line).is_some() && line.ends_with('}') && Position::of(line).is_none();
        let ends = [tail(&self.older, TAIL_BYTES)?, tail(&self.current, TAIL_BYTES)?];
        if !ends.iter().flat_map(|end| end.lines()).any(is_earlier) {
            return self.last();
        }
        let mut last = Position::default();
        for path in [&self.older, &self.current].into_iter().filter(|path| path.exists()) {
            let mut numbered = String::new();
            for line in read(path)?.lines() {
                if is_earlier(line) {
                    last.number += 1;
                    numbered.push_str(&last.added_to(line));
                } else {
                    last = Position::of(line).unwrap_or(last);
                    numbered.extend([line, "\n"]);
                }
            }
            // The numbers stay reserved, so the copies report these records as a gap.
            if let Err(error) = durable::replace(path, numbered.as_bytes(), MODE, Sync::Yes) {
                let _ = std::fs::remove_file(path.with_extension("tmp"));
                tracing::warn!(%error, file = %path.display(), "cannot prepare earlier audit records for copying");
            }
        }
        Ok(last)
    }

    /// Moves all records to a later run. Their numbers stay.
    pub fn move_to_run(&self, run: u64) -> io::Result<()> {
        // In this order, the positions still rise after an interruption.
        for path in [&self.current, &self.older].into_iter().filter(|path| path.exists()) {
            let moved = |line: &str| Some(Position { run, ..Position::of(line)? }.added_to(content(line)));
            let text: String = read(path)?
                .lines()
                .map(|line| moved(line).unwrap_or_else(|| [line, "\n"].concat()))
                .collect();
            durable::replace(path, text.as_bytes(), MODE, Sync::Yes)?;
        }
        Ok(())
    }

    pub fn first_after(&self, after: Position) -> io::Result<Option<Position>> {
        Ok(self.lines_after(after, 1)?.lines().find_map(Position::of))
    }

    /// Appends all of `lines`, or none.
    pub fn append(&self, lines: &str, sync: Sync) -> io::Result<()> {
        let mut file =
            OpenOptions::new().create(true).read(true).append(true).mode(MODE).open(&self.current)?;
        let (size, mut end) = (file.metadata()?.len(), *b"\n");
        if size > 0 {
            file.read_exact_at(&mut end, size - 1)?;
        } else {
            durable::sync_parent(&self.current)?;
        }
        // A power cut can leave half a line.
        let separator = if end == *b"\n" { "" } else { "\n" };
        let written = file.write_all([separator, lines].concat().as_bytes());
        let written = written.and_then(|()| if sync == Sync::Yes { file.sync_data() } else { Ok(()) });
        if written.is_err() {
            file.set_len(size)?;
        }
        written
    }

    /// Makes all appended lines durable.
    pub fn sync(&self) -> io::Result<()> {
        open(&self.current)?.map_or(Ok(()), |file| file.sync_data())
    }

    /// Drops the older half.
    pub fn rotate(&self) -> io::Result<()> {
        // A later sync reaches only the new file.
        self.sync()?;
        if self.current.exists() { std::fs::rename(&self.current, &self.older) } else { Ok(()) }
    }

    pub fn bytes(&self) -> u64 {
        size(&self.current) + size(&self.older)
    }

    /// Drops all records but the last. Its position shows readers the gap, and keeps senders from sending the others again.
    pub fn keep_only_last(&self) -> io::Result<()> {
        let ends = [tail(&self.older, TAIL_BYTES)?, tail(&self.current, TAIL_BYTES)?].join("\n");
        let last = ends.lines().rfind(|line| Position::of(line).is_some()).unwrap_or_default();
        durable::replace(&self.current, format!("{last}\n").as_bytes(), MODE, Sync::Yes)?;
        if self.older.exists() { std::fs::remove_file(&self.older) } else { Ok(()) }
    }

    /// The next batch of lines after a position. It ends with the line that reaches `bytes`.
    pub fn lines_after(&self, mut after: Position, bytes: usize) -> io::Result<String> {
        // In this order, a rotation between the two calls hides no file.
        let (current, older) = (open(&self.current)?, open(&self.older)?);
        let mut lines = String::new();
        for file in [older, current].into_iter().flatten() {
            let mut reader = BufReader::new(file);
            seek_before(&mut reader, after)?;
            while lines.len() < bytes
                && let Some((position, line)) = next_record(&mut reader)?
            {
                if position > after {
                    after = position;
                    lines.extend([line.as_str(), "\n"]);
                }
            }
        }
        Ok(lines)
    }
}

/// Moves close to the first record after `position`, but not past its start.
fn seek_before(reader: &mut BufReader<File>, position: Position) -> io::Result<()> {
    let (mut low, mut high) = (0, reader.get_ref().metadata()?.len());
    while high - low > SCAN_BYTES {
        let middle = u64::midpoint(low, high);
        reader.seek(SeekFrom::Start(middle))?;
        if next_record(reader)?.is_some_and(|(found, _)| found <= position) {
            low = middle;
        } else {
            high = middle;
        }
    }
    reader.seek(SeekFrom::Start(low)).map(drop)
}

fn next_record(reader: &mut BufReader<File>) -> io::Result<Option<(Position, String)>> {
    for line in reader.split(b'\n') {
        let line = text(line?);
        if let Some(position) = Position::of(&line) {
            return Ok(Some((position, line)));
        }
    }
    Ok(None)
}

fn open(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        file => file.map(Some),
    }
}

pub fn size(path: &Path) -> u64 {
    path.metadata().map_or(0, |file| file.len())
}

/// The text of a file, which is empty if the file does not exist.
pub fn read(path: &Path) -> io::Result<String> {
    tail(path, u64::MAX)
}

fn tail(path: &Path, most_bytes: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    if let Some(mut file) = open(path)? {
        let start = file.metadata()?.len().saturating_sub(most_bytes);
        file.seek(SeekFrom::Start(start))?;
        file.read_to_end(&mut bytes)?;
    }
    Ok(text(bytes))
}

fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}
