//! Checks an .ova against its own description and manifest (DMTF DSP0243, Open Virtualization Format).

use std::collections::BTreeSet;

use digest_io::IoWrapper;
use sha1::Sha1;
use sha2::digest::Update;
use sha2::{Digest, Sha256, Sha512};

use super::Refusal;
use super::ovf::Description;
use super::tar_member::Member;

/// Longest description or manifest.
const MAX_TEXT_BYTES: usize = 4 << 20;
const AGAIN: &str = "Download or export it again";

/// Refuses an archive that has only a chunk of its disk, or differs from its manifest. Returns a warning if the
/// manifest does not cover `disk`.
pub(super) fn verify(members: &[Member], disk: Option<&Member>) -> Result<Option<String>, Refusal> {
    let description = description(members)?;
    if let Some((description, disk)) = description.as_ref().zip(disk) {
        refuse_chunk(description, disk)?;
    }
    let names: Vec<_> = disk.iter().map(|disk| disk.file_name().to_owned()).collect();
    let warnings = verify_manifests(members, description.is_some(), &names)?;
    Ok((!warnings.is_empty()).then(|| warnings.join(", and ")))
}

/// The description of an .ova. A plain tar archive has none.
pub(super) fn description(members: &[Member]) -> Result<Option<Description>, Refusal> {
    let found = members.iter().find(|member| member.has_ending(".ovf"));
    found.map(|member| Ok(Description::parse(&text(member)?))).transpose()
}

/// Refuses files that differ from a manifest. Returns a warning for each of `disks` that a manifest does not list.
pub(super) fn verify_manifests(
    members: &[Member],
    is_ova: bool,
    disks: &[String],
) -> Result<Vec<String>, Refusal> {
    let mut warnings = Vec::new();
    for manifest in members.iter().filter(|member| member.has_ending(".mf")) {
        let checksums = match text(manifest).and_then(|text| parse(&text)) {
            // In a plain tar archive, a file with this ending may be something else.
            Err(_) if !is_ova => continue,
            checksums => checksums?,
        };
        checksums.iter().try_for_each(|checksum| checksum.verify(members))?;
        for name in disks.iter().filter(|name| !checksums.iter().any(|checksum| checksum.name == **name)) {
            warnings
                .push(format!("the disk {name:?} was not verified, because the manifest does not list it"));
        }
    }
    Ok(warnings)
}

fn text(member: &Member) -> Result<String, Refusal> {
    if member.stored.len() > MAX_TEXT_BYTES as u64 {
        let why = format!("{:?} in the ova archive is larger than {MAX_TEXT_BYTES} bytes", member.name);
        return Err(Refusal::Inconsistent { why, advice: AGAIN });
    }
    let bytes = member.stored.up_to(0, MAX_TEXT_BYTES)?;
    let pairs = bytes.as_chunks::<2>().0.as_flattened();
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => String::from_utf16le_lossy(pairs),
        [0xfe, 0xff, ..] => String::from_utf16be_lossy(pairs),
        _ => String::from_utf8_lossy(&bytes).into_owned(),
    };
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

fn refuse_chunk(description: &Description, disk: &Member) -> Result<(), Refusal> {
    // Only the last chunk of a file is shorter than the chunk size.
    let is_only_chunk = |bytes| disk.name.ends_with(".000000000") && disk.stored.len() < bytes;
    if super::piece::is_chunk(&disk.name) && !description.chunk_bytes.is_some_and(is_only_chunk) {
        return Err(super::piece::in_archive("ova", &disk.name));
    }
    Ok(())
}

/// A line of a manifest. The length of the digest identifies the algorithm.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Checksum {
    name: String,
    hex: String,
}

/// Reads lines such as `SHA256(disk.vmdk)= HEX`, and `HEX  disk.vmdk` as `sha256sum` writes them.
fn parse(manifest: &str) -> Result<BTreeSet<Checksum>, Refusal> {
    let checksum = |line: &str| {
        let tagged = line.rsplit_once('=').and_then(|(file, hex)| {
            Some((hex.trim(), file.trim_end().strip_suffix(')')?.split_once('(')?.1))
        });
        let (hex, name) = tagged.or_else(|| line.split_once([' ', '\t']))?;
        let name = name.trim().trim_start_matches('*').rsplit(['/', '\\']).next()?;
        let is_digest =
            matches!(hex.len(), 40 | 64 | 128) && hex.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_digest.then(|| Checksum { name: name.to_owned(), hex: hex.to_ascii_lowercase() })
    };
    let lines = manifest
        .lines()
        .map(str::trim)
        .zip(1..)
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let invalid = |number: usize| Refusal::Inconsistent {
        why: format!("line {number} of the ova archive's manifest is not a SHA1, SHA256 or SHA512 checksum"),
        advice: AGAIN,
    };
    lines.map(|(line, number)| checksum(line).ok_or_else(|| invalid(number))).collect()
}

impl Checksum {
    fn verify(&self, members: &[Member]) -> Result<(), Refusal> {
        let Self { name, hex } = self;
        let mut files = members.iter().filter(|member| member.file_name() == name).peekable();
        if files.peek().is_none() {
            let why = format!("the ova archive's manifest lists {name:?}, which is missing from the archive");
            return Err(Refusal::Inconsistent { why, advice: AGAIN });
        }
        for file in files {
            let (algorithm, actual) = match hex.len() {
                40 => ("SHA1", digest::<Sha1>(file)?),
                64 => ("SHA256", digest::<Sha256>(file)?),
                _ => ("SHA512", digest::<Sha512>(file)?),
            };
            if actual != *hex {
                let why = format!(
                    "{name:?} does not match the ova archive's manifest (its {algorithm} checksum is {actual}, not {hex})"
                );
                return Err(Refusal::Inconsistent { why, advice: AGAIN });
            }
        }
        Ok(())
    }
}

fn digest<D: Digest + Update>(file: &Member) -> Result<String, Refusal> {
    let mut digest = IoWrapper(D::new());
    file.copy_to(&mut digest).map_err(Refusal::io("cannot read the image"))?;
    Ok(hex::encode(digest.0.finalize()))
}
