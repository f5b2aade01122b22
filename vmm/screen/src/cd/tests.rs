//! A guest's driver for the tests of the drive.

mod commands;
mod medium;
mod properties;
mod transport;

use super::{BulkIn, Drive};

const IN: u8 = 0x80;
const OUT: u8 = 0;
const READY: &[u8] = &[0; 6];
const INQUIRY: &[u8] = &[0x12, 0, 0, 0, 36, 0];
const EJECT: &[u8] = &[0x1b, 0, 0, 0, 2, 0];
const LOAD: &[u8] = &[0x1b, 0, 0, 0, 3, 0];
const LOCK: &[u8] = &[0x1e, 0, 0, 0, 1, 0];
const EVENT: &[u8] = &[0x4a, 1, 0, 0, 0x10, 0, 0, 0, 8, 0];
const CD_BYTES: u64 = 1000 * 2048;
const DVD_BYTES: u64 = 6 << 30;

fn loaded(size_bytes: u64) -> Drive {
    let mut drive = Drive::new(0);
    drive.insert(size_bytes);
    drive
}

/// The image has no zeros, so that padding is visible. Its period is a prime, so that a wrong offset is too.
fn image(offset: u64, len: usize) -> Vec<u8> {
    let period: Vec<u8> = (offset..offset + 251).map(|at| (at % 251) as u8 + 1).collect();
    period.repeat(len / 251 + 1)[..len].to_vec()
}

fn read_12(first: u32, count: u32) -> Vec<u8> {
    [&[0xa8, 0][..], &first.to_be_bytes(), &count.to_be_bytes(), &[0, 0]].concat()
}

fn wrapper(cdb: &[u8], flags: u8, len: usize) -> Vec<u8> {
    let mut bytes =
        [&b"USBCtag!"[..], &(len as u32).to_le_bytes(), &[flags, 0, cdb.len() as u8], cdb].concat();
    bytes.resize(31, 0);
    bytes
}

impl Drive {
    fn send(&mut self, cdb: &[u8], flags: u8, len: usize) {
        self.bulk_out(&wrapper(cdb, flags, len)).unwrap();
    }

    fn serve(&mut self) {
        while let Some(read) = self.wanted_read() {
            self.complete_read(read.id, Some(image(read.offset, read.len)));
        }
    }

    fn receive(&mut self, len: usize) -> Vec<u8> {
        self.serve();
        let BulkIn::Data(data) = self.bulk_in(len) else { panic!("the drive sent no data") };
        assert_eq!(data.len(), len);
        data
    }

    /// The status and the residue
    fn finish(&mut self) -> (u8, usize) {
        let status = self.receive(13);
        assert_eq!(&status[..8], b"USBStag!");
        (status[12], u32::from_le_bytes(status[8..12].try_into().unwrap()) as usize)
    }

    fn sense(&mut self) -> [u8; 3] {
        let data = self.run(&[3, 0, 0, 0, 18, 0]).unwrap();
        assert_eq!((data.len(), data[0], data[7]), (18, 0x70, 10));
        [data[2], data[12], data[13]]
    }

    fn run(&mut self, cdb: &[u8]) -> Result<Vec<u8>, [u8; 3]> {
        self.send(cdb, IN, 8192);
        let data = self.receive(8192);
        match self.finish() {
            (0, residue) => Ok(data[..8192 - residue].to_vec()),
            (1, 8192) => Err(self.sense()),
            status => panic!("unexpected status {status:?}"),
        }
    }
}
