//! Versions such as `0.5.1`, `0.6.0-rc1` and `0.5.1+20270105093000.1a2b3c4d`. They have the same order as their packages have in dpkg.

pub const BYTES_MAX: usize = 48;

/// A run of other characters as their ranks, and the number that follows it.
type Piece = (Vec<i16>, u128);

/// The parts of a version, in the order in which they are compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Parts {
    numbers: [u32; 3],
    suffix: Vec<Piece>,
}

/// The spelling for a Debian package. dpkg would take `-rc1` for a later revision of the final release.
pub fn for_dpkg(version: &str) -> String {
    match version.split_once('-') {
        Some((numbers, rest)) if !numbers.contains(['+', '~']) => {
            format!("{numbers}~{rest}").replace('-', ".")
        }
        _ => version.replace('-', "."),
    }
}

/// A tilde comes before the end of a run, which has the rank 0. Letters follow, and then the other characters.
fn pieces(mut suffix: &str) -> Vec<Piece> {
    let rank = |byte: u8| match byte {
        b'~' => -1,
        _ if byte.is_ascii_alphabetic() => i16::from(byte),
        _ => i16::from(byte) + 256,
    };
    let mut pieces = Vec::new();
    loop {
        let (text, rest) = suffix.split_at(suffix.find(|c: char| c.is_ascii_digit()).unwrap_or(suffix.len()));
        let (digits, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
        let number = if digits.is_empty() { 0 } else { digits.parse().unwrap_or(u128::MAX) };
        pieces.push((text.bytes().map(rank).chain([0]).collect(), number));
        if suffix.is_empty() {
            return pieces;
        }
        suffix = rest;
    }
}

fn parts(version: &str) -> Option<Parts> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || ".+-~".contains(c);
    if version.len() > BYTES_MAX || !version.chars().all(is_plain) {
        return None;
    }
    let version = for_dpkg(version);
    let (numbers, suffix) = version.split_at(version.find(['+', '~']).unwrap_or(version.len()));
    let numbers: Vec<u32> = numbers.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
    Some(Parts { numbers: numbers.try_into().ok()?, suffix: pieces(suffix) })
}

/// A valid version is also a safe name for a directory.
pub fn is_valid(version: &str) -> bool {
    parts(version).is_some()
}

/// An invalid version is older than every valid one.
pub fn is_older(version: &str, than: &str) -> bool {
    parts(version) < parts(than)
}

/// As [`is_older`], but all builds of a release are equal. Programs from a plain `cargo build` have no `+` part.
pub fn is_earlier_release(version: &str, than: &str) -> bool {
    let release = |version: &str| version.split('+').next().and_then(parts);
    release(version) < release(than)
}

/// The version in the text of `--version`, such as `0.5.0 (commit ad2a80e7)`.
pub fn of_program(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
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
    fn numbers_in_a_suffix_are_compared_by_value() {
        let ordered = [
            "1.0.0-beta11",
            "1.0.0~rc2",
            "1.0.0-rc9",
            "1.0.0-rc9+1",
            "1.0.0-rc10",
            "1.0.0",
            "1.0.0+9",
            "1.0.0+10",
        ];
        for pair in ordered.windows(2) {
            assert!(is_older(pair[0], pair[1]) && !is_older(pair[1], pair[0]), "{pair:?}");
        }
    }

    #[test]
    fn package_of_a_candidate_has_a_tilde_and_no_revision() {
        assert_eq!(["1.0.0-rc-1", "1.0.0+a-b", "1.0.0"].map(for_dpkg), ["1.0.0~rc.1", "1.0.0+a.b", "1.0.0"]);
    }

    #[test]
    fn paths_and_reserved_names_are_not_versions() {
        for text in ["", "good", "..", "1.2", "1.2.3.4", "1.2.3-/../x", "1.2.3 ", "v1.2.3"] {
            assert!(!is_valid(text), "{text}");
        }
    }
}
