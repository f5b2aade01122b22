//! The encoding ZRLE, with solid and raw tiles only. Repetitions are left to zlib.

use std::io::Write;
use std::ops::Range;

use flate2::Compression;
use flate2::write::ZlibEncoder;

use super::Error;
use super::format::Format;
use crate::display::Pixel;

const RAW_TILE: u8 = 0;
const SOLID_TILE: u8 = 1;

/// One zlib stream, which lasts as long as the connection.
pub struct Zrle(ZlibEncoder<Vec<u8>>);

impl Zrle {
    pub fn new() -> Self {
        Self(ZlibEncoder::new(Vec::new(), Compression::default()))
    }

    /// Appends the data of a rectangle that consists of one tile.
    pub fn write(
        &mut self,
        pixels: &[Pixel],
        format: &Format,
        bytes: &Range<usize>,
        out: &mut Vec<u8>,
    ) -> Result<(), Error> {
        let is_solid = pixels.iter().all(|pixel| *pixel == pixels[0]);
        let (kind, pixels) = if is_solid { (SOLID_TILE, &pixels[..1]) } else { (RAW_TILE, pixels) };
        let mut tile = Vec::with_capacity(1 + pixels.len() * bytes.len());
        tile.push(kind);
        format.write(pixels, bytes, &mut tile);
        self.0.write_all(&tile).and_then(|()| self.0.flush()).map_err(|_| Error::Compression)?;
        let compressed = self.0.get_mut();
        out.extend((compressed.len() as u32).to_be_bytes());
        out.append(compressed);
        Ok(())
    }
}
