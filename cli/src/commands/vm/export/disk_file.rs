//! Unpacks the zstd frames of a disk into a raw or qcow2 file, and leaves out its zeros.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use zstd::bulk::Decompressor;
use zstd::zstd_safe::find_frame_compressed_size;

use super::qcow2;
use crate::args::vm_export::DiskFormat;

/// A larger frame is damaged. Nodes send frames of 4 MiB.
const FRAME_BYTES_MAX: usize = 32 << 20;
/// The smallest hole.
const BLOCK_BYTES: usize = 4096;
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

pub struct DiskFile {
    target: Target,
    size_bytes: u64,
    /// The position in the disk.
    at: u64,
    /// The beginning of a frame whose end has not arrived.
    pending: Vec<u8>,
    decompressor: Decompressor<'static>,
    buffer: Vec<u8>,
    /// The latest frame that had only zeros, and their number. A hole repeats one frame, which is unpacked only once.
    hole: Option<(Vec<u8>, usize)>,
}

enum Target {
    Raw(File),
    Qcow2(qcow2::Writer),
}

impl DiskFile {
    /// `file` must be empty.
    pub fn new(file: File, format: DiskFormat, size_bytes: u64) -> io::Result<Self> {
        let target = match format {
            DiskFormat::Raw => {
                // XFS would allocate space ahead of writes that extend the file, and so fill the holes.
                file.set_len(size_bytes)?;
                Target::Raw(file)
            }
            DiskFormat::Qcow2 => Target::Qcow2(qcow2::Writer::new(file, size_bytes)),
        };
        let (decompressor, buffer) = (Decompressor::new()?, vec![0; FRAME_BYTES_MAX]);
        Ok(Self { target, size_bytes, at: 0, pending: Vec::new(), decompressor, buffer, hole: None })
    }

    /// Adds the next packed bytes.
    pub fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut packed = std::mem::take(&mut self.pending);
        packed.extend_from_slice(bytes);
        let mut rest = packed.as_slice();
        while !rest.is_empty()
            && let Ok(frame_bytes) = find_frame_compressed_size(rest)
        {
            let (frame, following) = rest.split_at(frame_bytes);
            self.unpack(frame)?;
            rest = following;
        }
        self.pending = rest.to_vec();
        if rest.len() > FRAME_BYTES_MAX { Err(damaged()) } else { Ok(()) }
    }

    /// Completes the file. The rest of the disk is zeros, as for a volume that is new or still has to grow.
    pub fn finish(self) -> io::Result<()> {
        if !self.pending.is_empty() {
            return Err(damaged());
        }
        match self.target {
            Target::Raw(_) => Ok(()),
            Target::Qcow2(writer) => writer.finish(),
        }
    }

    fn unpack(&mut self, frame: &[u8]) -> io::Result<()> {
        let begin = self.at;
        if let Some((_, length)) = self.hole.as_ref().filter(|(hole, _)| hole.as_slice() == frame) {
            return self.advance(*length);
        }
        let length = self
            .decompressor
            .decompress_to_buffer(frame, self.buffer.as_mut_slice())
            .map_err(|_| damaged())?;
        self.advance(length)?;
        let plain = &self.buffer[..length];
        let has_data: Vec<bool> =
            plain.chunks(BLOCK_BYTES).map(|block| block != &ZEROS[..block.len()]).collect();
        let mut start = 0;
        for blocks in has_data.chunk_by(|a, b| a == b) {
            let end = length.min(start + blocks.len() * BLOCK_BYTES);
            if blocks[0] {
                self.target.write(begin + start as u64, &plain[start..end])?;
            }
            start = end;
        }
        if !has_data.contains(&true) {
            self.hole = Some((frame.to_vec(), length));
        }
        Ok(())
    }

    fn advance(&mut self, length: usize) -> io::Result<()> {
        self.at += length as u64;
        if self.at > self.size_bytes { Err(damaged()) } else { Ok(()) }
    }
}

impl Target {
    fn write(&mut self, at: u64, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Raw(file) => file.write_all_at(bytes, at),
            Self::Qcow2(writer) => writer.write(at, bytes),
        }
    }
}

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the data from the node is damaged. Run the command again")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unpacked(packed: &[u8], size_bytes: u64) -> io::Result<Vec<u8>> {
        let file = tempfile::NamedTempFile::new()?;
        let mut disk = DiskFile::new(file.reopen()?, DiskFormat::Raw, size_bytes)?;
        packed.chunks(7).try_for_each(|bytes| disk.push(bytes))?;
        disk.finish()?;
        std::fs::read(file.path())
    }

    fn pack(bytes: &[u8]) -> Vec<u8> {
        zstd::bulk::compress(bytes, 1).unwrap()
    }

    #[test]
    fn frames_can_arrive_in_pieces() {
        let packed = [pack(b"ab"), pack(&[0; 3]), pack(&[0; 3]), pack(b"c")].concat();
        assert_eq!(unpacked(&packed, 10).unwrap(), b"ab\0\0\0\0\0\0c\0");
    }

    #[test]
    fn damaged_and_oversized_disks_are_refused() {
        let packed = pack(b"data");
        for (packed, size_bytes) in
            [(&b"not zstd"[..], 4), (&packed[..packed.len() - 1], 4), (&packed[..], 3)]
        {
            assert_eq!(unpacked(packed, size_bytes).unwrap_err().kind(), io::ErrorKind::InvalidData);
        }
    }
}
