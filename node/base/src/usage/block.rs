//! The stored form of points. A value that does not change costs almost no space, so idle VMs cause few writes. This
//! module is pure.
//!
//! ```text
//! block  = entry*
//! entry  = subject (16 bytes), length, count, column of minutes, column of weights, one column per figure
//! column = run*
//! run    = zigzag(difference) * 2 + is_repeated, [further repetitions]
//! ```
//!
//! Numbers are LEB128. A figure is stored in its unit plus one, and 0 means that it was not measured.
//! New figures go at the end of an entry, where earlier releases ignore them.

use super::series::{FIGURES, Point, Series, Subject};

/// sled keeps up to 17 values in a page, and moves a page above 128 KiB to a file that it does not sync.
const BLOCK_BYTES: usize = 4096;
/// Memory and disk space are stored in pages.
const UNITS: [u64; FIGURES] = [1, 4096, 4096, 1, 1, 1, 1, 1];
/// The columns that every release has written.
const COLUMNS_MIN: usize = 9;
const VALUE_MAX: u64 = 1 << 50;
/// More points than any entry has.
const COUNT_MAX: u64 = 1 << 12;

/// Packs `series` into blocks.
pub fn encode(series: &Series) -> Vec<Vec<u8>> {
    let mut blocks: Vec<Vec<u8>> = Vec::new();
    for (subject, points) in series {
        let mut columns = Vec::new();
        put(&mut columns, points.len() as u64);
        put_column(&mut columns, points, &|point| point.minute);
        put_column(&mut columns, points, &|point| point.weight);
        for (at, unit) in UNITS.into_iter().enumerate() {
            put_column(&mut columns, points, &|point| {
                point.figures[at]
                    .map_or(0, |figure| (figure.saturating_add(unit / 2) / unit).saturating_add(1))
            });
        }
        let mut entry = subject.to_be_bytes().to_vec();
        put(&mut entry, columns.len() as u64);
        entry.extend(columns);
        match blocks.last_mut().filter(|block| block.len() + entry.len() <= BLOCK_BYTES) {
            Some(block) => block.extend(entry),
            None => blocks.push(entry),
        }
    }
    blocks
}

/// Adds the points in `block` to `series`, either of one subject or of all. Returns none if the block is damaged.
pub fn decode(mut block: &[u8], only: Option<Subject>, series: &mut Series) -> Option<()> {
    while !block.is_empty() {
        let (subject, mut rest) = block.split_first_chunk()?;
        let (subject, length) = (Subject::from_be_bytes(*subject), take(&mut rest)?);
        let columns;
        (columns, block) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        if only.is_none_or(|only| only == subject) {
            series.entry(subject).or_default().extend(take_points(columns)?);
        }
    }
    Some(())
}

fn take_points(mut bytes: &[u8]) -> Option<Vec<Point>> {
    let count = take(&mut bytes).filter(|count| *count <= COUNT_MAX)? as usize;
    let column = |at: usize| match at >= COLUMNS_MIN && bytes.is_empty() {
        true => Some(vec![0; count]),
        false => take_column(&mut bytes, count),
    };
    let columns: Vec<_> = (0..2 + FIGURES).map(column).collect::<Option<_>>()?;
    let point = |row: usize| Point {
        minute: columns[0][row],
        weight: columns[1][row],
        figures: std::array::from_fn(|at| columns[2 + at][row].checked_sub(1).map(|value| value * UNITS[at])),
    };
    Some((0..count).map(point).collect())
}

fn put_column(out: &mut Vec<u8>, points: &[Point], value: &dyn Fn(&Point) -> u64) {
    let mut previous = 0;
    let difference = |point| {
        let value = value(point).min(VALUE_MAX).cast_signed();
        value - std::mem::replace(&mut previous, value)
    };
    let differences: Vec<i64> = points.iter().map(difference).collect();
    for run in differences.chunk_by(|one, next| one == next) {
        let zigzag = ((run[0] << 1) ^ (run[0] >> 63)).cast_unsigned();
        put(out, zigzag * 2 + u64::from(run.len() > 1));
        if run.len() > 1 {
            put(out, run.len() as u64 - 1);
        }
    }
}

fn take_column(bytes: &mut &[u8], count: usize) -> Option<Vec<u64>> {
    let (mut column, mut value) = (Vec::with_capacity(count), 0u64);
    while column.len() < count {
        let token = take(bytes)?;
        let difference = (token >> 2).cast_signed() ^ -((token >> 1) & 1).cast_signed();
        let repetitions = if token & 1 == 1 { take(bytes)? } else { 0 };
        if repetitions >= (count - column.len()) as u64 {
            return None;
        }
        for _ in 0..=repetitions {
            value = value.checked_add_signed(difference).filter(|value| *value <= VALUE_MAX)?;
            column.push(value);
        }
    }
    Some(column)
}

fn put(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

fn take(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points(subject: u64) -> Vec<Point> {
        let figures = |n: u64| {
            [Some(n * n % 7), Some(8192), None, Some(0), Some(subject << 20), Some(9 - n), None, Some(n)]
        };
        (0..10).map(|n| Point { minute: 29_000_000 + n, weight: 1, figures: figures(n) }).collect()
    }

    #[test]
    fn points_survive_in_small_blocks() {
        let series: Series = (0..200).map(|subject| (subject.into(), points(subject))).collect();
        let (mut all, mut one) = (Series::new(), Series::new());
        for block in encode(&series) {
            assert!(block.len() <= 4096);
            decode(&block, None, &mut all).unwrap();
            decode(&block, Some(150), &mut one).unwrap();
        }
        assert_eq!(all, series);
        assert_eq!(one, Series::from([(150, points(150))]));
    }

    /// The count and the columns of `three_minutes` in releases up to 0.5.0.
    const RELEASED: [u8; 24] = [3, 20, 5, 1, 4, 1, 1, 12, 1, 1, 8, 1, 1, 1, 2, 1, 2, 1, 2, 1, 2, 4, 1, 1];

    fn three_minutes(wait: Option<u64>) -> Series {
        let figures = [Some(2), Some(4096), None, None, None, None, Some(0), wait];
        Series::from([(1, [5, 6, 7].map(|minute| Point { minute, weight: 1, figures }).to_vec())])
    }

    #[test]
    fn stored_format_grows_only_at_its_end() {
        let expected = [&1u128.to_be_bytes()[..], &[27], &RELEASED, &[16, 1, 1]].concat();
        assert_eq!(encode(&three_minutes(Some(3))), [expected]);
    }

    #[test]
    fn entries_of_earlier_and_later_releases_are_read() {
        for (length, rest, wait) in [(24, &[][..], None), (29, &[16, 1, 1, 1, 2][..], Some(3))] {
            let block = [&1u128.to_be_bytes()[..], &[length], &RELEASED, rest].concat();
            let mut read = Series::new();
            decode(&block, None, &mut read).unwrap();
            assert_eq!(read, three_minutes(wait));
        }
    }

    #[test]
    fn truncated_blocks_are_refused() {
        let block = encode(&Series::from([(1, points(1))])).remove(0);
        for length in 1..block.len() {
            assert_eq!(decode(&block[..length], None, &mut Series::new()), None, "{length}");
        }
    }
}
