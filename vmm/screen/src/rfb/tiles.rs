//! Finds the tiles that differ from a viewer's picture, with one hash per tile instead of a copy of the pixels.
//!
//! A stored hash always comes from the copy that was sent, never from the scan before it. If the guest writes at any
//! moment of an update, the next scan therefore finds the difference.

use crate::display::{BLACK, Picture, Pixel, Size};

/// ZRLE prescribes this size.
const SIDE: u16 = 64;

const HASH_START: u64 = 0x243f_6a88_85a3_08d3;
/// Has bits outside of `COLOURS`, so that no pixels can turn it into a factor of zero.
const HASH_FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
const COLOURS: u64 = 0x00ff_ffff_00ff_ffff;

#[derive(Clone, Copy, Default)]
pub struct Rectangle {
    pub x: u16,
    pub y: u16,
    pub width: u16,
    pub height: u16,
}

impl Rectangle {
    pub fn covering(Size { width, height }: Size) -> Self {
        Self { x: 0, y: 0, width, height }
    }

    pub fn write_header(self, encoding: i32, out: &mut Vec<u8>) {
        out.extend([self.x, self.y, self.width, self.height].map(u16::to_be_bytes).as_flattened());
        out.extend(encoding.to_be_bytes());
    }
}

#[derive(Clone, Copy)]
struct State {
    sent_hash: u64,
    /// Only a scan clears this, so that a request during an update still gets a complete response.
    is_lost: bool,
}

impl State {
    fn take_change(&mut self, hash: u64) -> bool {
        std::mem::take(&mut self.is_lost) || hash != self.sent_hash
    }
}

pub struct Tiles {
    size: Size,
    columns: u16,
    /// Row by row.
    states: Vec<State>,
}

impl Tiles {
    pub fn new(size: Size) -> Self {
        let columns = size.width.div_ceil(SIDE);
        let count = usize::from(columns * size.height.div_ceil(SIDE));
        Self { size, columns, states: vec![State { sent_hash: 0, is_lost: true }; count] }
    }

    pub fn size(&self) -> Size {
        self.size
    }

    /// Makes the next scan report every tile that `area` touches.
    pub fn forget(&mut self, area: Rectangle) {
        let span =
            |start: u16, length, limit| start / SIDE..start.saturating_add(length).min(limit).div_ceil(SIDE);
        for row in span(area.y, area.height, self.size.height) {
            for column in span(area.x, area.width, self.size.width) {
                self.states[usize::from(row * self.columns + column)].is_lost = true;
            }
        }
    }

    /// Returns the numbers of the changed tiles. It reads whole rows, because sequential reads are faster.
    pub fn scan(&mut self, picture: &Picture) -> Vec<u16> {
        let mut hashes = vec![HASH_START; self.states.len()];
        let mut row = vec![BLACK; self.size.width.into()];
        for y in 0..self.size.height {
            picture.read_row(0, y, &mut row);
            let first = usize::from(y / SIDE * self.columns);
            for (hash, pixels) in hashes[first..].iter_mut().zip(row.chunks(SIDE.into())) {
                *hash = hash_row(*hash, pixels);
            }
        }
        let pairs = (0..).zip(hashes.into_iter().zip(&mut self.states));
        pairs.filter_map(|(tile, (hash, state))| state.take_change(hash).then_some(tile)).collect()
    }

    /// Copies a tile, and records that the viewer has this copy.
    pub fn take(&mut self, tile: u16, picture: &Picture) -> (Rectangle, Vec<Pixel>) {
        let (x, y) = (tile % self.columns * SIDE, tile / self.columns * SIDE);
        let (width, height) = (SIDE.min(self.size.width - x), SIDE.min(self.size.height - y));
        let mut pixels = vec![BLACK; usize::from(width * height)];
        let mut hash = HASH_START;
        for (y, row) in (y..).zip(pixels.chunks_mut(width.into())) {
            picture.read_row(x, y, row);
            hash = hash_row(hash, row);
        }
        self.states[usize::from(tile)].sent_hash = hash;
        (Rectangle { x, y, width, height }, pixels)
    }
}

/// Not cryptographic: a guest that constructs a collision only hides a change of its own picture.
fn hash_row(hash: u64, row: &[Pixel]) -> u64 {
    let (blocks, rest) = row.as_flattened().as_chunks();
    let hash = blocks.iter().fold(hash, |hash, block| mix(hash, u128::from_le_bytes(*block)));
    rest.as_chunks().0.iter().fold(hash, |hash, pixel| mix(hash, u32::from_le_bytes(*pixel).into()))
}

/// Uses both halves of the product, so that high bits affect low bits and two changes do not cancel each other.
fn mix(hash: u64, pixels: u128) -> u64 {
    let (left, right) = (pixels as u64 & COLOURS, (pixels >> 64) as u64 & COLOURS);
    let product = u128::from(left ^ HASH_FACTOR) * u128::from(right ^ hash);
    product as u64 ^ (product >> 64) as u64
}
