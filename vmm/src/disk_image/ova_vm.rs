//! Joins the description in an .ova with the files of the archive.

use std::sync::Arc;

use super::appliance::{Appliance, Source};
use super::machine::{Drive, Machine, Omission, Role, printable};
use super::ovf::Description;
use super::part::Part;
use super::tar_member::{self, Member};
use super::{Refusal, archive, ova, piece};

/// Opens an archive that cannot be one image. If `is_checked`, its files must match its manifest.
pub(super) fn open(part: &Part, is_checked: bool) -> Result<Appliance, Refusal> {
    let mut members = tar_member::list(part)?;
    members.iter_mut().try_for_each(|member| member.defect.take().map_or(Ok(()), Err))?;
    let mut description = ova::description(&members)?.unwrap_or_default();
    refuse_delta(&description)?;
    if let Some(name) = description.disk_files().first().filter(|_| description.chunk_bytes.is_some()) {
        return Err(piece::in_archive("ova", name));
    }
    if description.systems > 1 {
        return Err(Refusal::Archive {
            what: format!("ova archive describes {} VMs", description.systems),
            advice: "Export each VM separately, or unpack the archive and import each disk",
        });
    }
    let mut names = Vec::new();
    for name in description.disk_files() {
        let found = members.iter().find(|member| member.is_named(name)).ok_or_else(|| Refusal::Archive {
            what: format!("ova archive describes the disk {name:?}, but does not contain it"),
            advice: "Download or export it again",
        })?;
        names.push(found.file_name().to_owned());
    }
    if is_checked {
        ova::verify_manifests(&members, true, &names)?
            .into_iter()
            .for_each(|it| description.machine.note(it));
    }
    join(description.machine, members)
}

/// Describes the VM of an archive that is itself the image of its only disk.
pub(super) fn describe(part: &Part) -> Result<Appliance, Refusal> {
    let (members, only) = (tar_member::list(part)?, archive::find(part, false)?.disk);
    let description = ova::description(&members)?.unwrap_or_default();
    refuse_delta(&description)?;
    let Description { mut machine, systems, .. } = description;
    if systems > 1 {
        machine.note(format!("the OVA describes {systems} VMs, and only the first one is imported"));
    }
    let own = Drive::File(Role::Disk, only.file_name().to_owned());
    let is_own =
        |name: &str| only.is_named(name) || only.file_name().strip_suffix(".000000000") == Some(name);
    match machine.drives.iter_mut().find(|drive| matches!(drive, Drive::File(_, name) if is_own(name))) {
        Some(drive) => *drive = own,
        None => {
            let name = printable(only.file_name());
            machine.note(format!("the OVA's description does not mention its disk {name}"));
            machine.drives.insert(0, own);
        }
    }
    // A small file can be a described disk although it is not recognised as one.
    let is_other_disk =
        |drive: &Drive| matches!(drive, Drive::File(Role::Disk, name) if name != only.file_name());
    machine.drives.sort_by_key(is_other_disk);
    join(machine, members)
}

fn refuse_delta(description: &Description) -> Result<(), Refusal> {
    let Some(name) = &description.delta else { return Ok(()) };
    Err(Refusal::Archive {
        what: format!("ova archive has the delta disk {name:?}, which is incomplete without its parent"),
        advice: "Consolidate the VM's disks, and export it again without `--makeDeltaDisks`",
    })
}

fn join(mut machine: Machine, members: Vec<Member>) -> Result<Appliance, Refusal> {
    let members: Vec<_> = members.into_iter().map(Arc::new).collect();
    let find = |name: &str| {
        let exact = members.iter().find(|member| member.file_name() == name);
        exact.or_else(|| members.iter().find(|member| member.is_named(name)))
    };
    let mut used = Vec::new();
    for drive in std::mem::take(&mut machine.drives) {
        if let Drive::File(role, name) = &drive
            && let Some(member) = find(name)
        {
            if *role == Role::Cd && !archive::may_be_cd(member) {
                machine.omit(Omission::Device, format!("the CD drive with {name}, which is not an ISO"));
                continue;
            }
            used.push(member);
        }
        machine.drives.push(drive);
    }
    for member in members.iter().filter(|member| !used.iter().any(|it| Arc::ptr_eq(it, member))) {
        let is_own =
            member.has_ending(".ovf") || member.has_ending(".mf") || member.file_name().starts_with("._");
        if !is_own {
            machine.omit(Omission::File, member.file_name());
        }
    }
    Appliance::new("OVA", machine, |name| find(name).cloned().map(Source::Ova))
}
