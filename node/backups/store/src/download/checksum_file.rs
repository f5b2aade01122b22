//! Checksums as distributions publish them.

use super::checksum::Expected;
use super::failure::Error;

/// Largest checksum file.
pub const MAX_BYTES: u64 = 4 << 20;

/// Finds the checksum of the first of `names` that `text` lists, in lines `HEX  NAME`, `HEX *NAME` or
/// `SHA256 (NAME) = HEX`.
///
/// # Errors
/// When the text lists none of them.
pub fn find(text: &str, names: &[String]) -> Result<Expected, Error> {
    let lines: Vec<_> = text.trim_start_matches('\u{feff}').lines().filter_map(line).collect();
    let found =
        names.iter().find_map(|name| lines.iter().find(|(of, _)| of.is_some_and(|of| base_name(of) == name)));
    match (found, lines.as_slice()) {
        (Some((_, expected)), _) | (None, [(None, expected)]) => Ok(expected.clone()),
        (None, []) => Err(Error::new(
            "the checksum file does not contain a SHA-256 or SHA-512 checksum",
            "use the distribution's SHA256SUMS, SHA512SUMS or CHECKSUM file",
        )),
        (None, lines) => {
            let name = names.first().map_or("", String::as_str);
            let listed: Vec<_> = lines.iter().filter_map(|(of, _)| *of).take(3).collect();
            Err(Error::new(
                format!("the checksum file has no checksum for {name:?}. It lists {} …", listed.join(", ")),
                "check that the image and the checksums are from the same release, and that the image still \
                 has its original file name",
            ))
        }
    }
}

/// Reads one line: the name of the file, if given, and the checksum.
fn line(line: &str) -> Option<(Option<&str>, Expected)> {
    let line = line.trim();
    // BSD writes spaces around the name and the `=`, and OpenSSL does not.
    let tagged = line.rsplit_once('=').and_then(|(of, hex)| {
        let (_, name) = of.trim_end().strip_suffix(')')?.split_once('(')?;
        Some((Some(name), Expected::new(hex.trim())?))
    });
    let (hex, name) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    // An asterisk marks a file that was read as binary, and `-` is standard input.
    let name = name.trim_start();
    let name = name.strip_prefix('*').unwrap_or(name);
    tagged.or_else(|| Some((Some(name).filter(|name| !matches!(*name, "" | "-")), Expected::new(hex)?)))
}

fn base_name(name: &str) -> &str {
    name.rsplit(['/', '\\']).next().unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksum_files_of_distributions_are_understood() {
        let (a, b) = ("a".repeat(64), "B".repeat(128));
        for text in [
            format!("{a}  disk.img\n{b}  other.img\n"),
            format!("\u{feff}{a} *disk.img\r\n"),
            format!("{a}\t./x86_64/disk.img"),
            format!(
                "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n# disk.img: 5 bytes\nSHA256 (disk.img) = {a}\n"
            ),
            format!("SHA2-256(disk.img)= {a}"),
            a.clone(),
        ] {
            assert_eq!(find(&text, &["disk.img".into()]).unwrap(), Expected::Sha256(a.clone()), "{text}");
        }
        let sha512 = find(&format!("{b}  disk.img"), &["disk.img".into()]).unwrap();
        assert_eq!(sha512, Expected::Sha512("b".repeat(128)));
        let other = find(&format!("{a}  other.img"), &["disk.img".into()]).unwrap_err().to_string();
        assert!(other.contains("no checksum for \"disk.img\". It lists other.img"), "{other}");
        let md5 =
            find(&format!("{}  disk.img", "c".repeat(32)), &["disk.img".into()]).unwrap_err().to_string();
        assert!(md5.contains("not contain a SHA-256 or SHA-512"), "{md5}");
    }
}
