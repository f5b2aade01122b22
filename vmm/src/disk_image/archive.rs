//! The disk in a tar archive: an .ova, which is one with an OVF description, or a disk that was packed with
//! `tar`. The archive is read in place.

use super::ovf::Description;
use super::part::Part;
use super::recognise::{Content, VMDK_DESCRIPTOR, recognise};
use super::tar_member::{self, Member};
use super::{Format, Packing, Refusal, ova, piece, vmdk};

/// How many names a refusal lists.
const LISTED: usize = 5;
/// A smaller file in no known format is not taken for a disk.
const MIN_RAW_BYTES: u64 = 1 << 20;
/// Longest vmdk description that is read.
const MAX_DESCRIPTOR_BYTES: usize = 64 << 10;

/// A disk in an archive.
pub(super) struct ArchivedDisk {
    pub packing: Packing,
    pub disk: Member,
    pub warning: Option<String>,
}

pub(super) fn several(kind: &str, names: &[&str]) -> Refusal {
    if let Some(name) = names.iter().find(|name| piece::advice_by_name(name).is_some()) {
        return piece::in_archive(kind, name);
    }
    let more = names.len().saturating_sub(LISTED);
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    let listed = names[..names.len().min(LISTED)].join(", ");
    let what = format!("{kind} archive contains {} files ({listed}{more})", names.len());
    let advice = "Unpack it, and import the whole disk that the VM boots from. If that disk consists of several \
         files, join them first with `qemu-img convert`";
    Refusal::Archive { what, advice }
}

/// Finds the disk in the tar archive `part`. If `is_checked`, the archive must also be complete.
pub(super) fn find(part: &Part, is_checked: bool) -> Result<ArchivedDisk, Refusal> {
    let mut members = tar_member::list(part)?;
    let is_ova = members.iter().any(|member| member.has_ending(".ovf"));
    let (kind, packing) = if is_ova { ("ova", Packing::Ova) } else { ("tar", Packing::Tar) };
    if is_checked {
        for member in &mut members {
            member.defect.take().map_or(Ok(()), Err)?;
            let head = member.stored.up_to(0, MAX_DESCRIPTOR_BYTES)?;
            if head.starts_with(VMDK_DESCRIPTOR) && vmdk::count_extents(&String::from_utf8_lossy(&head)) > 1 {
                return Err(piece::in_archive(kind, &member.name));
            }
        }
    }
    let mut disks: Vec<usize> = (0..members.len()).filter(|at| may_be_disk(&members[*at])).collect();
    if !is_checked && disks.len() > 1 {
        // Stored images may have a second, mostly empty file that was not counted when they were imported.
        disks.retain(|at| {
            is_disk(&members[*at].stored) || members[*at].sparse.as_ref().is_some_and(|map| !map.is_pax)
        });
    }
    // A stored image with one disk must open whatever its description says.
    let description = if is_checked || disks.len() != 1 { ova::description(&members)? } else { None };
    let found: Vec<&Member> = disks.iter().map(|at| &members[*at]).collect();
    if let Some(description) = description.filter(|description| is_whole_vm(description, &found)) {
        return Err(Refusal::SeveralDisks { count: description.disk_files().len() });
    }
    match disks[..] {
        [] => {
            if is_checked {
                ova::verify(&members, None)?;
            }
            Err(Refusal::Archive {
                what: format!("{kind} archive contains no disk"),
                advice: "Import a disk image, or an .ova that includes its disks",
            })
        }
        [at] => {
            let warning = if is_checked { ova::verify(&members, Some(&members[at]))? } else { None };
            Ok(ArchivedDisk { packing, disk: members.swap_remove(at), warning })
        }
        _ => Err(several(kind, &found.iter().map(|member| member.name.as_str()).collect::<Vec<_>>())),
    }
}

/// Whether the archive must be split according to its description. `found` are the files that look like disks.
fn is_whole_vm(description: &Description, found: &[&Member]) -> bool {
    let is_listed = |member: &&Member| description.files.iter().any(|name| member.is_named(name));
    let disks = description.disk_files();
    let is_disk = |member: &&Member| disks.iter().any(|name| member.is_named(name));
    match found {
        [] => !description.machine.drives.is_empty(),
        [only] => disks.len() > 1 || is_listed(only) && !is_disk(only),
        _ => found.iter().all(|member| is_listed(member) || is_disk(member)),
    }
}

/// Whether a file is an ISO, or is compressed and could be one.
pub(super) fn may_be_cd(member: &Member) -> bool {
    is_iso(&member.stored)
        || member.sparse.is_some()
        || matches!(recognise(&member.stored), Ok(Content::Packed(_)))
}

fn is_iso(part: &Part) -> bool {
    part.up_to(0x8001, 5).is_ok_and(|magic| magic == b"CD001")
}

fn may_be_disk(member: &Member) -> bool {
    let is_sparse_disk =
        member.sparse.as_ref().is_some_and(|map| !map.is_pax || map.size_bytes >= MIN_RAW_BYTES);
    is_sparse_disk || is_disk(&member.stored)
}

/// Whether a file of an archive is a disk: descriptions, checksums, small files and CDs of appliances are
/// not.
fn is_disk(part: &Part) -> bool {
    match recognise(part) {
        Ok(Content::Disk(Format::Raw)) => part.len() >= MIN_RAW_BYTES && !is_iso(part),
        Ok(Content::Disk(_) | Content::Packed(_)) => true,
        Err(_) => false,
    }
}
