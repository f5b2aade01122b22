//! The files in a tar archive, including those that were archived without their holes. The formats are described in the
//! appendix "Sparse Formats" of the GNU tar manual. bsdtar writes PAX 1.0.

use std::io::{self, BufRead, BufReader, Read};

use tar::{Entry, GnuExtSparseHeader, GnuSparseHeader};

use super::Refusal;
use super::part::{Part, Reader};
use super::run::{Data, Layout, Run};

const BLOCK: u64 = 512;
/// Most files of an archive that are read. Archives of appliances have a handful.
const MAX_FILES: usize = 1000;
/// Most ranges of data in one sparse file.
const MAX_RANGES: usize = 1 << 21;

/// A regular file in an archive.
pub(super) struct Member {
    pub name: String,
    /// The bytes in the archive. For a sparse file, these are its ranges of data, one after another.
    pub stored: Part,
    pub sparse: Option<SparseMap>,
    /// Why the archive does not have the whole file, if it does not.
    pub defect: Option<Refusal>,
}

/// The places of a sparse file's data.
pub(super) struct SparseMap {
    pub size_bytes: u64,
    pub is_pax: bool,
    /// In order, without overlaps, and within the file.
    runs: Vec<Run>,
}

fn damaged(error: impl ToString) -> Refusal {
    Refusal::damaged("tar archive", error.to_string())
}

/// Lists the regular files of the tar archive `part`.
pub(super) fn list(part: &Part) -> Result<Vec<Member>, Refusal> {
    let mut archive = tar::Archive::new(part.reader());
    let (mut members, mut is_later_volume) = (Vec::new(), false);
    for entry in archive.entries_with_seek().map_err(damaged)?.take(MAX_FILES) {
        let mut entry = entry.map_err(damaged)?;
        let (kind, pax) = (entry.header().entry_type(), Pax::of(&mut entry)?);
        is_later_volume |= pax.get("GNU.volume.offset").is_some();
        if !kind.is_file() && !kind.is_gnu_sparse() {
            continue;
        }
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let name = pax.get("GNU.sparse.name").map_or(path, str::to_owned);
        let (mut at, mut len) = (entry.raw_file_position(), entry.size());
        let mut sparse = None;
        if kind.is_gnu_sparse() {
            let (ranges, map_bytes) = gnu_ranges(&entry, &part.part(at, u64::MAX)).map_err(damaged)?;
            (at, len) = (at + map_bytes, entry.header().entry_size().map_err(damaged)?);
            sparse = Some(SparseMap::new(&ranges, entry.size(), len, false)?);
        } else if let Some(size) = pax.get("GNU.sparse.realsize").or(pax.get("GNU.sparse.size")) {
            let (ranges, map_bytes) = pax.ranges(&part.part(at, len))?;
            (at, len) = (at + map_bytes, len.saturating_sub(map_bytes));
            sparse = Some(SparseMap::new(&ranges, number(size)?, len, true)?);
        }
        let stored = part.part(at, len);
        let defect = if is_later_volume {
            Some(super::piece::tar_volume())
        } else if stored.len() < len {
            Some(Refusal::Archive {
                what: format!(
                    "tar archive is truncated in {name:?}, which is missing {} bytes",
                    len - stored.len()
                ),
                advice: "Download or copy it again. If it was split, join all pieces first, or unpack all \
                     volumes with `tar -xM`",
            })
        } else if pax.get("SUN.holesdata").or(pax.get("SCHILY.realsize")).is_some() {
            Some(unknown_sparse_format())
        } else {
            None
        };
        members.push(Member { name, stored, sparse, defect });
    }
    Ok(members)
}

fn unknown_sparse_format() -> Refusal {
    Refusal::Archive {
        what: "tar archive contains a sparse file in an unknown format".to_owned(),
        advice: "Unpack it with the program that created it, and import the disk",
    }
}

fn number(text: &str) -> Result<u64, Refusal> {
    text.trim_end().parse().map_err(|_| damaged("the map of a sparse file has an invalid number"))
}

/// Reads the offsets and lengths of the old GNU format, and the size of the map's blocks at the start of `after_header`.
fn gnu_ranges(entry: &Entry<'_, Reader>, after_header: &Part) -> io::Result<(Vec<u64>, u64)> {
    let header = entry.header().as_gnu().ok_or(io::ErrorKind::InvalidData)?;
    let mut ranges = Vec::new();
    let mut add = |blocks: &[GnuSparseHeader]| {
        for block in blocks.iter().filter(|block| !block.is_empty()) {
            ranges.extend([block.offset()?, block.length()?]);
        }
        Ok::<_, io::Error>(())
    };
    add(&header.sparse)?;
    let (mut reader, mut map_bytes, mut is_extended) = (after_header.reader(), 0, header.is_extended());
    while is_extended {
        let mut extension = GnuExtSparseHeader::new();
        reader.read_exact(extension.as_mut_bytes())?;
        add(extension.sparse())?;
        (map_bytes, is_extended) = (map_bytes + BLOCK, extension.is_extended());
    }
    Ok((ranges, map_bytes))
}

/// The PAX records of an entry, in order.
struct Pax(Vec<(String, String)>);

impl Pax {
    fn of(entry: &mut Entry<'_, Reader>) -> Result<Self, Refusal> {
        // Extended attributes may be binary, and are of no interest.
        let records = entry.pax_extensions().map_err(damaged)?.into_iter().flatten().flatten();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Ok(Self(records.map(|record| (text(record.key_bytes()), text(record.value_bytes()))).collect()))
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    /// Reads the offsets and lengths of a sparse file, and the size of the map at the start of `stored`.
    fn ranges(&self, stored: &Part) -> Result<(Vec<u64>, u64), Refusal> {
        let ranges: Result<_, _> = match (self.get("GNU.sparse.major"), self.get("GNU.sparse.map")) {
            (Some("1"), _) if self.get("GNU.sparse.minor") == Some("0") => return ranges_in_data(stored),
            (Some("0") | None, Some(map)) => map.split(',').map(number).collect(),
            (Some("0") | None, None) => {
                let is_range = |key: &str| matches!(key, "GNU.sparse.offset" | "GNU.sparse.numbytes");
                self.0.iter().filter(|(key, _)| is_range(key)).map(|(_, value)| number(value)).collect()
            }
            _ => Err(unknown_sparse_format()),
        };
        Ok((ranges?, 0))
    }
}

/// Reads the map of PAX 1.0: the count of ranges, then each offset and length, one number per line.
fn ranges_in_data(stored: &Part) -> Result<(Vec<u64>, u64), Refusal> {
    let (mut reader, mut map_bytes) = (BufReader::new(stored.reader()), 0);
    let mut next = || {
        let mut line = String::new();
        map_bytes += reader.by_ref().take(32).read_line(&mut line).map_err(damaged)? as u64;
        number(&line)
    };
    let count = next()?;
    if count > MAX_RANGES as u64 {
        return Err(too_many_ranges());
    }
    let ranges = (0..2 * count).map(|_| next()).collect::<Result<_, _>>()?;
    Ok((ranges, map_bytes.next_multiple_of(BLOCK)))
}

fn too_many_ranges() -> Refusal {
    Refusal::Archive {
        what: format!("tar archive contains a file with more than {MAX_RANGES} holes"),
        advice: "Unpack it, and import the disk",
    }
}

impl SparseMap {
    /// `ranges` alternates offsets and lengths, which must add up to `stored_bytes`.
    fn new(ranges: &[u64], size_bytes: u64, stored_bytes: u64, is_pax: bool) -> Result<Self, Refusal> {
        if ranges.len() > 2 * MAX_RANGES {
            return Err(too_many_ranges());
        }
        let wrong = || damaged("the map of a sparse file does not match its data");
        let (mut runs, mut end, mut from) = (Vec::new(), 0, 0);
        for range in ranges.chunks(2) {
            let &[at, len] = range else { return Err(wrong()) };
            end = at.checked_add(len).filter(|next| end <= at && *next <= size_bytes).ok_or_else(wrong)?;
            runs.push(Run { at, len, data: Data::Plain(from) });
            from += len;
        }
        if from == stored_bytes { Ok(Self { size_bytes, is_pax, runs }) } else { Err(wrong()) }
    }

    /// The places of the data within [`Member::stored`].
    pub fn layout(&self) -> Layout<'_> {
        Layout { size_bytes: self.size_bytes, runs: Box::new(self.runs.iter().copied().map(Ok)) }
    }
}

impl Member {
    /// The name without its folders.
    pub fn file_name(&self) -> &str {
        self.name.rsplit('/').next().unwrap_or_default()
    }

    /// Whether an OVF description means this file with `reference`. That is a URL, so its characters can be escaped.
    pub fn is_named(&self, reference: &str) -> bool {
        self.file_name() == reference || reference.contains('%') && self.file_name() == decoded(reference)
    }

    /// Whether the name ends with `ending`. The `._` files that macOS adds to archives never do.
    pub fn has_ending(&self, ending: &str) -> bool {
        self.name.to_ascii_lowercase().ends_with(ending) && !self.file_name().starts_with("._")
    }

    /// Writes the file's content, with zeros for its holes.
    pub fn copy_to(&self, target: &mut impl io::Write) -> io::Result<()> {
        let mut stored = BufReader::with_capacity(1 << 20, self.stored.reader());
        let Some(map) = &self.sparse else { return io::copy(&mut stored, target).map(drop) };
        let mut end = 0;
        for run in &map.runs {
            io::copy(&mut io::repeat(0).take(run.at - end).chain(stored.by_ref().take(run.len)), target)?;
            end = run.at + run.len;
        }
        io::copy(&mut io::repeat(0).take(map.size_bytes - end), target).map(drop)
    }
}

fn decoded(name: &str) -> String {
    let mut parts = name.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|hex| u8::from_str_radix(hex, 16).ok()) {
            Some(byte) => bytes.extend([byte].iter().chain(&part.as_bytes()[2..])),
            None => bytes.extend(b"%".iter().chain(part.as_bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
