//! Versions such as `0.5.1`, `0.6.0-rc1` and `0.5.1+20270105093000.1a2b3c4d`.

pub const BYTES_MAX: usize = 48;

/// The parts of a version, in the order in which they are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Parts<'a> {
    numbers: [u32; 3],
    is_final: bool,
    suffix: &'a str,
}

fn parts(version: &str) -> Option<Parts<'_>> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || ".+-~".contains(c);
    if version.len() > BYTES_MAX || !version.chars().all(is_plain) {
        return None;
    }
    let (numbers, suffix) = version.split_at(version.find(['+', '-', '~']).unwrap_or(version.len()));
    let numbers: Vec<u32> = numbers.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    Some(Parts { numbers: numbers.try_into().ok()?, is_final: !suffix.starts_with(['-', '~']), suffix })
}

/// A valid version is also a safe name for a directory.
pub fn is_valid(version: &str) -> bool {
    parts(version).is_some()
}

/// An invalid version is older than every valid one.
pub fn is_older(version: &str, than: &str) -> bool {
    parts(version) < parts(than)
}

/// As [`is_older`], but ignores the suffixes, which a program does not know of itself.
pub(crate) fn has_lower_numbers(version: &str, than: &str) -> bool {
    parts(version).map(|it| it.numbers) < parts(than).map(|it| it.numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_by_numbers_and_then_by_builds() {
        let ordered =
            ["0.5.0-rc1", "0.5.0", "0.5.0+20261231.ff", "0.5.0+20270101.0a", "0.5.9", "0.5.10", "1.0.0"];
        for pair in ordered.windows(2) {
            assert!(is_older(pair[0], pair[1]) && !is_older(pair[1], pair[0]), "{pair:?}");
        }
    }

    #[test]
    fn paths_and_reserved_names_are_not_versions() {
        for text in ["", "good", "..", "1.2", "1.2.3.4", "1.2.3-/../x", "1.2.3 ", "v1.2.3"] {
            assert!(!is_valid(text), "{text}");
        }
    }
}
