//! A display in memory, and a VNC client that checks and decodes a session's output.

use std::time::Duration;

use flate2::{Decompress, FlushDecompress};
use holm_screen::display::{Mode, PIXELS_BYTES, REGISTERS_BYTES, Source, registers_for};
use holm_screen::rfb::{Error, Held, Session};
use holm_screen::usb::Input;

pub const RAW: i32 = 0;
pub const ZRLE: i32 = 16;
pub const DESKTOP_SIZE: i32 = -223;
pub const EXTENDED_KEYS: i32 = -258;
pub const REQUEST_CHANGES: [u8; 10] = [3, 1, 0, 0, 0, 0, 255, 255, 255, 255];

pub struct Display {
    pub registers: [u8; REGISTERS_BYTES],
    /// The start of the memory. The rest is zero.
    pub memory: Vec<u8>,
}

impl Display {
    pub fn new(width: u16, height: u16) -> Self {
        let memory = vec![0; usize::from(width) * usize::from(height) * 4];
        Self { registers: registers_for(width, height), memory }
    }

    pub fn set(&mut self, register: usize, value: u16) {
        self.registers[register..register + 2].copy_from_slice(&value.to_le_bytes());
    }
}

impl Source for Display {
    fn mode(&self) -> Option<Mode> {
        Mode::parse(&self.registers)
    }

    fn read(&self, offset: usize, into: &mut [u8]) {
        assert!(offset + into.len() <= PIXELS_BYTES);
        let stored = self.memory.get(offset..).unwrap_or_default();
        let count = stored.len().min(into.len());
        into[..count].copy_from_slice(&stored[..count]);
        into[count..].fill(0);
    }
}

pub fn set_encodings(encodings: &[i32]) -> Vec<u8> {
    let header = [2, 0, 0, u8::try_from(encodings.len()).unwrap()];
    header.into_iter().chain(encodings.iter().flat_map(|encoding| encoding.to_be_bytes())).collect()
}

#[derive(Default)]
pub struct Client {
    pub session: Session,
    pub size: (usize, usize),
    /// Blue, green and red.
    pub pixels: Vec<[u8; 3]>,
    /// Output that is not decoded yet.
    pub received: Vec<u8>,
    pub now: Duration,
    zlib: Option<Decompress>,
}

impl Client {
    pub fn connect(display: &Display, encodings: &[i32]) -> Self {
        let mut client = Self::default();
        client.send(b"RFB 003.008\n\x01\x01").unwrap();
        client.send(&set_encodings(encodings)).unwrap();
        let init = &mut &client.read(display)[18..];
        client.resize(number(init, 2), number(init, 2));
        client
    }

    /// Does not remember held keys and buttons between calls.
    pub fn send(&mut self, bytes: &[u8]) -> Result<Vec<Input>, Error> {
        let mut inputs = Vec::new();
        self.session.receive(bytes, &mut Held::default(), &mut inputs).map(|()| inputs)
    }

    /// Returns whether the session had output.
    pub fn read_piece(&mut self, display: &Display) -> bool {
        let before = self.received.len();
        self.now = self.now.max(self.session.next_scan().unwrap_or_default());
        self.session.output(display, self.now, &mut self.received).unwrap();
        assert!(self.received.len() - before < 100_000);
        self.received.len() > before
    }

    pub fn read(&mut self, display: &Display) -> Vec<u8> {
        while self.read_piece(display) {}
        std::mem::take(&mut self.received)
    }

    /// Requests and applies the changes, and returns the encoding of each rectangle.
    pub fn update(&mut self, display: &Display) -> Vec<i32> {
        self.send(&REQUEST_CHANGES).unwrap();
        let bytes = &mut &self.read(display)[..];
        let mut encodings = Vec::new();
        while !bytes.is_empty() {
            assert_eq!(number(bytes, 2), 0);
            encodings.extend((0..number(bytes, 2)).map(|_| self.rectangle(bytes)));
        }
        encodings
    }

    fn resize(&mut self, width: usize, height: usize) {
        self.size = (width, height);
        self.pixels = vec![[0xee; 3]; width * height];
    }

    fn rectangle(&mut self, bytes: &mut &[u8]) -> i32 {
        let [x, y, width, height] = [(); 4].map(|()| number(bytes, 2));
        let encoding = u32::try_from(number(bytes, 4)).unwrap().cast_signed();
        let pixels = match encoding {
            RAW => {
                let data = bytes.split_off(..width * height * 4).unwrap();
                data.as_chunks().0.iter().map(|&[blue, green, red, _]| [blue, green, red]).collect()
            }
            ZRLE => {
                let length = number(bytes, 4);
                let mut tile = Vec::with_capacity(width * height * 3 + 2);
                let zlib = self.zlib.get_or_insert_with(|| Decompress::new(true));
                zlib.decompress_vec(bytes.split_off(..length).unwrap(), &mut tile, FlushDecompress::Sync)
                    .unwrap();
                tile[1..].as_chunks().0.repeat([1, width * height][usize::from(tile[0])])
            }
            DESKTOP_SIZE => {
                self.resize(width, height);
                return encoding;
            }
            EXTENDED_KEYS => return encoding,
            _ => panic!("unknown encoding {encoding}"),
        };
        assert!(pixels.len() == width * height && x + width <= self.size.0);
        for (y, row) in (y..).zip(pixels.chunks(width)) {
            self.pixels[y * self.size.0 + x..][..width].copy_from_slice(row);
        }
        encoding
    }
}

fn number(bytes: &mut &[u8], length: usize) -> usize {
    bytes.split_off(..length).unwrap().iter().fold(0, |number, &byte| number * 256 + usize::from(byte))
}
