//! Reads the files of `lzop`, with which older releases of Proxmox compress their backups.

use std::io::{self, BufRead, Read};

pub(super) const MAGIC: &[u8] = b"\x89LZO\0\r\n\x1a\n";
/// The largest block that `lzop` itself accepts.
const BLOCK_MAX: usize = 64 << 20;
/// The first version whose header has all fields.
const VERSION_MIN: u16 = 0x0940;

const ADLER_OF_DATA: u32 = 0x1;
const ADLER_OF_PACKED: u32 = 0x2;
const CRC_OF_DATA: u32 = 0x100;
const CRC_OF_PACKED: u32 = 0x200;
/// An extra field, several parts, and a filter.
const UNSUPPORTED: u32 = 0x40 | 0x400 | 0x800;

pub(super) struct Decoder<R> {
    source: R,
    flags: u32,
    block: io::Cursor<Vec<u8>>,
    has_ended: bool,
}

impl<R: BufRead> Decoder<R> {
    pub fn new(mut source: R) -> io::Result<Self> {
        let header: [u8; 34] = array(&mut source)?;
        let flags = u32::from_be_bytes([header[17], header[18], header[19], header[20]]);
        if u16::from_be_bytes([header[9], header[10]]) < VERSION_MIN || flags & UNSUPPORTED != 0 {
            return Err(invalid("it uses a rare option of lzop, so unpack it with `lzop -d`"));
        }
        // The file's name and the header's checksum follow.
        source.read_exact(&mut vec![0; usize::from(header[33]) + 4])?;
        Ok(Self { source, flags, block: io::Cursor::default(), has_ended: false })
    }

    fn number(&mut self) -> io::Result<u32> {
        array(&mut self.source).map(u32::from_be_bytes)
    }

    fn checksum(&mut self, flag: u32) -> io::Result<Option<u32>> {
        (self.flags & flag != 0).then(|| self.number()).transpose()
    }

    fn next_block(&mut self) -> io::Result<Vec<u8>> {
        let data_bytes = self.number()? as usize;
        if data_bytes == 0 {
            self.has_ended = true;
            let is_last = self.source.fill_buf()?.is_empty();
            return if is_last { Ok(Vec::new()) } else { Err(invalid("data follows its last block")) };
        }
        let packed_bytes = self.number()? as usize;
        if data_bytes > BLOCK_MAX || packed_bytes > data_bytes {
            return Err(invalid("a block has an invalid size"));
        }
        let (adler, crc) = (self.checksum(ADLER_OF_DATA)?, self.checksum(CRC_OF_DATA)?);
        let is_packed = packed_bytes < data_bytes;
        if is_packed {
            self.checksum(ADLER_OF_PACKED)?;
            self.checksum(CRC_OF_PACKED)?;
        }
        let mut data = vec![0; packed_bytes];
        self.source.read_exact(&mut data)?;
        if is_packed {
            let packed = std::mem::replace(&mut data, vec![0; data_bytes]);
            if lzokay::decompress::decompress(&packed, &mut data).ok() != Some(data_bytes) {
                return Err(invalid("a block cannot be unpacked"));
            }
        }
        let crc32 = crc::Crc::<u32>::new(&crc::CRC_32_ISO_HDLC);
        if adler.is_some_and(|sum| sum != adler2::adler32_slice(&data))
            || crc.is_some_and(|sum| sum != crc32.checksum(&data))
        {
            return Err(invalid("a block has a wrong checksum"));
        }
        Ok(data)
    }
}

impl<R: BufRead> Read for Decoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.has_ended && self.block.fill_buf()?.is_empty() {
            self.block = io::Cursor::new(self.next_block()?);
        }
        self.block.read(buffer)
    }
}

fn array<const N: usize>(source: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    source.read_exact(&mut bytes).map(|()| bytes)
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
