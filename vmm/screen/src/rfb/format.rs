//! The pixel format that a viewer has chosen.

use std::ops::Range;

use super::Error;
use crate::display::Pixel;

const SET_COLOUR_MAP: u8 = 1;

#[derive(Clone, Copy, PartialEq, Eq)]
struct Channel {
    max: u16,
    shift: u8,
}

impl Channel {
    const fn new(max: u16, shift: u8) -> Self {
        Self { max, shift }
    }

    fn fits(self, bits: u8) -> bool {
        self.shift < bits && u64::from(self.max) << self.shift < 1 << bits
    }

    fn encode(self, intensity: u8) -> u32 {
        ((u32::from(intensity) * u32::from(self.max) + 127) / 255) << self.shift
    }
}

/// A viewer with a colour map gets a fixed one, whose index has these channels.
const MAPPED: [Channel; 3] = [Channel::new(7, 0), Channel::new(7, 3), Channel::new(3, 6)];

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Format {
    bits: u8,
    depth: u8,
    is_big_endian: bool,
    pub has_colour_map: bool,
    /// Red, green and blue.
    channels: [Channel; 3],
}

impl Format {
    pub const NATIVE_BYTES: [u8; 16] = [32, 24, 0, 1, 0, 255, 0, 255, 0, 255, 16, 8, 0, 0, 0, 0];
    pub const NATIVE: Self = Self {
        bits: 32,
        depth: 24,
        is_big_endian: false,
        has_colour_map: false,
        channels: [Channel::new(255, 16), Channel::new(255, 8), Channel::new(255, 0)],
    };

    pub fn parse(bytes: [u8; 16]) -> Result<Self, Error> {
        let [bits, depth, big_endian, true_colour, ..] = bytes;
        let (maxima, shifts) = (bytes[4..10].as_chunks().0, &bytes[10..13]);
        let has_colour_map = true_colour == 0;
        let channel = |index: usize| Channel::new(u16::from_be_bytes(maxima[index]), shifts[index]);
        let channels = if has_colour_map { MAPPED } else { std::array::from_fn(channel) };
        if !matches!(bits, 8 | 16 | 32) || !channels.iter().all(|channel| channel.fits(bits)) {
            return Err(Error::PixelFormat);
        }
        Ok(Self { bits, depth, is_big_endian: big_endian != 0, has_colour_map, channels })
    }

    /// The bytes of a pixel that the encoding Raw sends.
    pub fn raw_bytes(&self) -> Range<usize> {
        0..usize::from(self.bits / 8)
    }

    /// The bytes of a pixel that ZRLE sends. Returns `None` if viewers disagree about that: with a depth above 24,
    /// libvncclient expects three bytes, and the specification four.
    pub fn zrle_bytes(&self) -> Option<Range<usize>> {
        if self.bits < 32 {
            return Some(self.raw_bytes());
        }
        (self.depth <= 24 && !self.has_colour_map).then(|| match self.encode([u8::MAX; 4]) {
            [.., 0] => 0..3,
            [0, ..] => 1..4,
            _ => 0..4,
        })
    }

    /// Appends the given bytes of each pixel.
    pub fn write(&self, pixels: &[Pixel], bytes: &Range<usize>, out: &mut Vec<u8>) {
        for &pixel in pixels {
            out.extend_from_slice(&self.encode(pixel)[bytes.clone()]);
        }
    }

    fn encode(&self, [blue, green, red, _]: Pixel) -> [u8; 4] {
        let value =
            self.channels[0].encode(red) | self.channels[1].encode(green) | self.channels[2].encode(blue);
        if self.is_big_endian { (value << (32 - self.bits)).to_be_bytes() } else { value.to_le_bytes() }
    }
}

pub fn write_colour_map(out: &mut Vec<u8>) {
    const COLOURS: u16 = 256;
    out.extend([SET_COLOUR_MAP, 0, 0, 0]);
    out.extend(COLOURS.to_be_bytes());
    for index in 0..COLOURS {
        for Channel { max, shift } in MAPPED {
            out.extend((((index >> shift) & max) * (u16::MAX / max)).to_be_bytes());
        }
    }
}
