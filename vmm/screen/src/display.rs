//! The bochs display: its video mode and its pixels.
//!
//! The registers are plain memory that the guest writes at any time. That is enough for edk2 and Linux, which
//! read only constants from them and set every register of a mode. A [`Mode`] always fits into the pixels.

/// The size of BAR 0.
pub const PIXELS_BYTES: usize = 16 << 20;
/// The size of BAR 2.
pub const REGISTERS_BYTES: usize = 4096;
/// The size of the black picture without a mode. The firmware chooses the same one.
pub(crate) const DEFAULT_SIZE: Size = Size { width: 800, height: 600 };

const MAX_SIDE: u16 = 4096;

const ID: usize = 0x500;
const WIDTH: usize = 0x502;
const HEIGHT: usize = 0x504;
const BITS_PER_PIXEL: usize = 0x506;
const ENABLE: usize = 0x508;
const VIRTUAL_WIDTH: usize = 0x50c;
const X_OFFSET: usize = 0x510;
const Y_OFFSET: usize = 0x512;
const MEMORY_64_KIB: usize = 0x514;
const EXTENSION_BYTES: usize = 0x600;
const BYTE_ORDER: usize = 0x604;

const VERSION_5: u16 = 0xb0c5;
const ENABLED: u16 = 1;
const BIG_ENDIAN: u16 = 0xbebe;

/// Blue, green, red and a byte without meaning.
pub(crate) type Pixel = [u8; 4];
pub(crate) const BLACK: Pixel = [0; 4];

/// The display's memory, which the guest can change during any call.
pub trait Source {
    /// Parses the current registers.
    fn mode(&self) -> Option<Mode>;
    /// Copies bytes from BAR 0. The range is within [`PIXELS_BYTES`].
    fn read(&self, offset: usize, into: &mut [u8]);
}

/// The registers after a reset, without a mode and without EDID.
#[must_use]
pub fn initial_registers() -> [u8; REGISTERS_BYTES] {
    let memory = (PIXELS_BYTES >> 16) as u16;
    with_values([0; REGISTERS_BYTES], &[(ID, VERSION_5), (MEMORY_64_KIB, memory), (EXTENSION_BYTES, 8)])
}

/// The registers after a guest has set a mode with 32 bits per pixel.
#[must_use]
pub fn registers_for(width: u16, height: u16) -> [u8; REGISTERS_BYTES] {
    with_values(
        initial_registers(),
        &[(WIDTH, width), (HEIGHT, height), (BITS_PER_PIXEL, 32), (ENABLE, ENABLED)],
    )
}

fn with_values(mut registers: [u8; REGISTERS_BYTES], values: &[(usize, u16)]) -> [u8; REGISTERS_BYTES] {
    for &(offset, value) in values {
        registers[offset..offset + 2].copy_from_slice(&value.to_le_bytes());
    }
    registers
}

/// The size of a picture in pixels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    pub width: u16,
    pub height: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Layout {
    Rgb565,
    LittleEndian32,
    BigEndian32,
}

impl Layout {
    fn bytes(self) -> usize {
        if self == Self::Rgb565 { 2 } else { 4 }
    }
}

/// A valid video mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mode {
    size: Size,
    layout: Layout,
    start_bytes: usize,
    stride_bytes: usize,
}

impl Mode {
    /// Returns `None` if the display is off, or if the mode is not supported or exceeds the memory.
    #[must_use]
    pub fn parse(registers: &[u8; REGISTERS_BYTES]) -> Option<Self> {
        let get = |offset: usize| u16::from_le_bytes([registers[offset], registers[offset + 1]]);
        let (width, height) = (get(WIDTH), get(HEIGHT));
        let sides = 1..=MAX_SIDE;
        if get(ENABLE) & ENABLED == 0 || !sides.contains(&width) || !sides.contains(&height) {
            return None;
        }
        let layout = match get(BITS_PER_PIXEL) {
            16 => Layout::Rgb565,
            32 if get(BYTE_ORDER) == BIG_ENDIAN => Layout::BigEndian32,
            32 => Layout::LittleEndian32,
            _ => return None,
        };
        let bytes = |pixels: u16| usize::from(pixels) * layout.bytes();
        let stride_bytes = bytes(get(VIRTUAL_WIDTH).max(width));
        // Linux splits a buffer's address into both offsets, so a row can extend beyond the virtual width.
        let start_bytes = usize::from(get(Y_OFFSET)) * stride_bytes + bytes(get(X_OFFSET));
        let end = start_bytes + usize::from(height - 1) * stride_bytes + bytes(width);
        (end <= PIXELS_BYTES).then_some(Self {
            size: Size { width, height },
            layout,
            start_bytes,
            stride_bytes,
        })
    }

    #[must_use]
    pub fn size(&self) -> Size {
        self.size
    }
}

/// The pixels in one mode. Everything outside that mode is black.
pub(crate) struct Picture<'a> {
    source: &'a dyn Source,
    mode: Option<Mode>,
}

impl<'a> Picture<'a> {
    pub fn of(source: &'a dyn Source) -> Self {
        Self { source, mode: source.mode() }
    }

    pub fn size(&self) -> Option<Size> {
        self.mode.map(|mode| mode.size)
    }

    /// Copies the part of row `y` that starts at `x`.
    pub fn read_row(&self, x: u16, y: u16, row: &mut [Pixel]) {
        let Some(mode) = self.mode.filter(|mode| x < mode.size.width && y < mode.size.height) else {
            row.fill(BLACK);
            return;
        };
        let count = row.len().min(usize::from(mode.size.width - x));
        let (inside, outside) = row.split_at_mut(count);
        outside.fill(BLACK);
        let bytes = mode.layout.bytes();
        let offset = mode.start_bytes + usize::from(y) * mode.stride_bytes + usize::from(x) * bytes;
        self.source.read(offset, &mut inside.as_flattened_mut()[..count * bytes]);
        match mode.layout {
            Layout::LittleEndian32 => {}
            Layout::BigEndian32 => inside.iter_mut().for_each(|pixel| pixel.reverse()),
            Layout::Rgb565 => {
                // Backwards, because the pixels grow in place.
                for index in (0..count).rev() {
                    inside[index] = from_rgb565(inside.as_flattened().as_chunks().0[index]);
                }
            }
        }
    }
}

/// Repeats the high bits of each colour in its low bits, so that white stays white.
fn from_rgb565([low, high]: [u8; 2]) -> Pixel {
    let (red, green, blue) = (high & 0xf8, (high << 5) | ((low >> 5) << 2), low << 3);
    [blue | (blue >> 5), green | (green >> 6), red | (red >> 5), 0]
}
