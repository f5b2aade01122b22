//! Reads the sound part of a segment from its bytes.

use super::frame::{self, MAGIC, Record};
use super::locations::FrameLocation;
use super::log::Header;

#[derive(Debug)]
pub(super) struct Scan {
    pub(super) header: Header,
    pub(super) records: Vec<(Record, FrameLocation)>,
    /// Beginning of the last batch.
    pub(super) batch: usize,
    /// End of the last sound frame. Bytes after it were never acknowledged.
    pub(super) end: usize,
}

impl Scan {
    /// Reads segment `number`. Only the last segment of a log may end in the middle of a batch.
    ///
    /// # Errors
    /// If a part is damaged that had been durable; says where.
    pub(super) fn new(bytes: &[u8], number: u64, is_last: bool) -> Result<Self, String> {
        let header = bytes.starts_with(MAGIC).then(|| frame::read(bytes, MAGIC.len(), 0, 0)).flatten();
        let header = header.ok_or("has no valid header")?;
        let mut end = header.end;
        let header: Header = header.header().map_err(|error| format!("has an invalid header: {error}"))?;
        if header.number != number {
            return Err(format!("has the header of segment {}", header.number));
        }
        let (mut records, mut batch) = (Vec::new(), end);
        while let Some(frame) = frame::read(bytes, end, 0, header.salt) {
            let record = frame.record().map_err(|error| format!("at byte {end}: {error}"))?;
            if record == Record::Mark {
                batch = end;
            }
            let length = u32::try_from(frame.end - end)
                .map_err(|_| format!("at byte {end}: a frame is larger than 4 GiB"))?;
            records.push((record, FrameLocation { segment: number, start: end as u64, length }));
            end = frame.end;
        }
        if end < bytes.len() && (!is_last || frame::has_mark_behind(bytes, end, header.salt)) {
            return Err(format!("at byte {end}: a synced record is unreadable"));
        }
        Ok(Self { header, records, batch, end })
    }
}
