//! The latest lines of a stream, in memory. A copy that keeps up is served without a search in the files on another thread.

use std::collections::VecDeque;

use super::stream::Position;

const MAX_BYTES: usize = 256 << 10;

#[derive(Default)]
pub struct Recent {
    /// Each line with the position of the line before it.
    lines: VecDeque<(Position, String)>,
    bytes: usize,
}

impl Recent {
    /// Adds the lines that were stored after `last`.
    pub fn extend(&mut self, mut last: Position, lines: &str) {
        for line in lines.lines() {
            let Some(position) = Position::of(line) else { continue };
            self.lines.push_back((last, line.to_owned()));
            self.bytes += line.len();
            last = position;
        }
        while self.bytes > MAX_BYTES
            && let Some((_, line)) = self.lines.pop_front()
        {
            self.bytes -= line.len();
        }
    }

    /// The batch that the files would give, if its first line is here.
    pub fn lines_after(&self, after: Position, bytes: usize) -> Option<String> {
        let first = self.lines.binary_search_by_key(&after, |(before, _)| *before).ok()?;
        let mut batch = String::new();
        for (_, line) in self.lines.range(first..) {
            batch.extend([line.as_str(), "\n"]);
            if batch.len() >= bytes {
                break;
            }
        }
        Some(batch)
    }
}
