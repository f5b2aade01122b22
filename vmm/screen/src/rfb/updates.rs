//! Decides when a viewer gets an update, and writes it in pieces.
//!
//! An update contains all changed tiles, whichever area was requested. A viewer that cannot change its size gets
//! the top left corner of a larger picture, and a black border beside a smaller one.

use std::mem::take;
use std::time::Duration;

use super::Error;
use super::format::{Format, write_colour_map};
use super::parser::{DESKTOP_SIZE, EXTENDED_DESKTOP_SIZE, EXTENDED_KEYS, Encodings, RAW, ZRLE};
use super::tiles::{Rectangle, Tiles};
use super::zrle::Zrle;
use crate::display::{DEFAULT_SIZE, Picture, Size};

const FRAMEBUFFER_UPDATE: u8 = 0;
/// The reason and the result in a layout.
const RESIZED_BY_GUEST: (u16, u16) = (0, 0);
const RESIZE_PROHIBITED: (u16, u16) = (1, 1);
/// Limits both the size of a piece and the time to encode it.
const TILES_PER_PIECE: usize = 5;

/// The pause between scans of a still screen grows with its size, so that the load stays the same.
const PAUSE_PER_PIXEL: Duration = Duration::from_nanos(200);
const MIN_PAUSE: Duration = Duration::from_millis(125);
/// After a change or an input, this many scans share the time of one pause.
const QUICK_SCANS: u32 = 5;

/// The rest of an update. It keeps the settings with which it began.
struct Unsent {
    tiles: std::vec::IntoIter<u16>,
    format: Format,
    prefers_zrle: bool,
}

pub struct Updates {
    format: Format,
    encodings: Encodings,
    /// The size of the last mode. It outlasts the mode, because drivers turn the display off to set a new one.
    guest_size: Size,
    tiles: Tiles,
    unsent: Unsent,
    zrle: Option<Zrle>,
    is_requested: bool,
    needs_colour_map: bool,
    needs_key_confirmation: bool,
    refusal: Option<(u16, u16)>,
    last_scan: Option<Duration>,
    quick_scans: u32,
}

impl Updates {
    pub fn new() -> Self {
        Self {
            format: Format::NATIVE,
            encodings: Encodings::default(),
            guest_size: DEFAULT_SIZE,
            tiles: Tiles::new(DEFAULT_SIZE),
            unsent: Unsent { tiles: Vec::new().into_iter(), format: Format::NATIVE, prefers_zrle: false },
            zrle: None,
            is_requested: false,
            needs_colour_map: false,
            needs_key_confirmation: false,
            refusal: None,
            last_scan: None,
            quick_scans: 0,
        }
    }

    pub fn guest_size(&self) -> Size {
        self.guest_size
    }

    /// Gives the viewer an empty picture of the guest's size.
    pub fn adopt_size(&mut self, picture: &Picture) -> Size {
        self.guest_size = picture.size().unwrap_or(self.guest_size);
        self.tiles = Tiles::new(self.guest_size);
        self.guest_size
    }

    pub fn set_format(&mut self, format: Format) {
        self.format = format;
        self.needs_colour_map = format.has_colour_map;
    }

    pub fn set_encodings(&mut self, encodings: Encodings) {
        self.encodings = encodings;
        self.needs_key_confirmation = encodings.has_extended_keys;
    }

    /// The area `lost` is sent even if it has not changed.
    pub fn request(&mut self, lost: Option<Rectangle>) {
        self.is_requested = true;
        if let Some(area) = lost {
            self.tiles.forget(area);
            self.expect_change();
        }
    }

    /// Only the guest chooses the size. A viewer that has asked for another one waits for the response.
    pub fn refuse_resize(&mut self) {
        self.refusal = self.encodings.has_extended_desktop_size.then_some(RESIZE_PROHIBITED);
    }

    pub fn expect_change(&mut self) {
        self.quick_scans = QUICK_SCANS;
    }

    pub fn next_scan(&self) -> Option<Duration> {
        let Size { width, height } = self.tiles.size();
        let pause = MIN_PAUSE.max(PAUSE_PER_PIXEL * u32::from(width) * u32::from(height));
        let pause = if self.quick_scans > 0 { pause / QUICK_SCANS } else { pause };
        self.is_requested.then(|| self.last_scan.map_or(Duration::ZERO, |last| last + pause))
    }

    pub fn output(&mut self, picture: &Picture, now: Duration, out: &mut Vec<u8>) -> Result<(), Error> {
        self.guest_size = picture.size().unwrap_or(self.guest_size);
        if self.unsent.tiles.as_slice().is_empty() && self.next_scan().is_some_and(|due| due <= now) {
            self.last_scan = Some(now);
            self.quick_scans = self.quick_scans.saturating_sub(1);
            self.begin(picture, out);
        }
        let format = self.unsent.format;
        let zrle_bytes = format.zrle_bytes().filter(|_| self.unsent.prefers_zrle);
        for tile in self.unsent.tiles.by_ref().take(TILES_PER_PIECE) {
            let (area, pixels) = self.tiles.take(tile, picture);
            if let Some(bytes) = &zrle_bytes {
                area.write_header(ZRLE, out);
                self.zrle.get_or_insert_with(Zrle::new).write(&pixels, &format, bytes, out)?;
            } else {
                area.write_header(RAW, out);
                format.write(&pixels, &format.raw_bytes(), out);
            }
        }
        Ok(())
    }

    /// Begins an update, unless it would be empty.
    fn begin(&mut self, picture: &Picture, out: &mut Vec<u8>) {
        if take(&mut self.needs_colour_map) {
            write_colour_map(out);
        }
        if self.encodings.has_desktop_size && self.guest_size != self.tiles.size() {
            // No pixels may follow a new size in the same update.
            self.announce(1, out);
            Rectangle::covering(self.adopt_size(picture)).write_header(DESKTOP_SIZE, out);
            return;
        }
        // A layout makes viewers ask for the size of their window, so they get one only if they need it.
        if self.encodings.has_extended_desktop_size && self.guest_size != self.tiles.size() {
            self.adopt_size(picture);
            return self.write_layout(RESIZED_BY_GUEST, out);
        }
        if let Some(refusal) = self.refusal.take() {
            return self.write_layout(refusal, out);
        }
        if self.format != self.unsent.format {
            self.tiles = Tiles::new(self.tiles.size());
        }
        let changed = self.tiles.scan(picture);
        if !changed.is_empty() || self.needs_key_confirmation {
            self.announce(changed.len() as u16, out);
            let prefers_zrle = self.encodings.preferred == Some(ZRLE);
            self.unsent = Unsent { tiles: changed.into_iter(), format: self.format, prefers_zrle };
        }
    }

    /// A whole update that describes one monitor.
    fn write_layout(&mut self, (reason, result): (u16, u16), out: &mut Vec<u8>) {
        const NO_FLAGS: i32 = 0;
        // libvncclient ignores a layout with the id 0.
        const MONITOR_ID: u32 = 1;
        let monitor = Rectangle::covering(self.tiles.size());
        self.announce(1, out);
        Rectangle { x: reason, y: result, ..monitor }.write_header(EXTENDED_DESKTOP_SIZE, out);
        out.extend([1, 0, 0, 0]);
        out.extend(MONITOR_ID.to_be_bytes());
        monitor.write_header(NO_FLAGS, out);
    }

    fn announce(&mut self, rectangles: u16, out: &mut Vec<u8>) {
        self.is_requested = false;
        self.expect_change();
        out.extend([FRAMEBUFFER_UPDATE, 0]);
        out.extend((rectangles + u16::from(self.needs_key_confirmation)).to_be_bytes());
        if take(&mut self.needs_key_confirmation) {
            Rectangle::default().write_header(EXTENDED_KEYS, out);
        }
    }
}
