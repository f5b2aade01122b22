//! The display as a PNG file.

use std::io::{self, Write};

use crate::display::{BLACK, DEFAULT_SIZE, Picture, Size, Source};

const CHUNK_BYTES: usize = 32 << 10;

/// Writes the picture row by row, without a copy of it in memory. It is black without a video mode.
///
/// # Errors
/// If `out` fails.
pub fn png(source: &impl Source, out: impl Write) -> io::Result<()> {
    let picture = Picture::of(source);
    let Size { width, height } = picture.size().unwrap_or(DEFAULT_SIZE);
    let mut encoder = png::Encoder::new(out, width.into(), height.into());
    encoder.set_color(png::ColorType::Rgb);
    let mut file = encoder.write_header()?;
    let mut rows = file.stream_writer_with_size(CHUNK_BYTES)?;
    let mut row = vec![BLACK; width.into()];
    for y in 0..height {
        picture.read_row(0, y, &mut row);
        let colours: Vec<_> = row.iter().map(|&[blue, green, red, _]| [red, green, blue]).collect();
        rows.write_all(colours.as_flattened())?;
    }
    rows.finish()?;
    Ok(file.finish()?)
}
