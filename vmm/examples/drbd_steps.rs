//! Performs steps of the DRBD driver by hand, for experiments on a scratch host. See "Replicated disks" in the README.
//!
//! `drbd_steps DIR VM STEP...` keeps its files in `DIR`. `VM` is a number, which is also the slot. Each step is one argument:
//!
//! ```text
//! attach DISK...    DISK is NUMBER:GIB:LINEAGE:ORIGIN[:IMAGE]. ORIGIN is own, create, same or empty. Disk 0 is the root disk
//! connect LOCAL REMOTE [discard]      fencing on|off      two-primaries on|off      rate BYTES_PER_S
//! grow-backing DISK GIB      grow-device DISK      forget DISK [keep]      delete KEPT_DISK...      dissolve EPOCH
//! check, vms, observe, hint, disconnect, promote, demote, resume, detach, verify, stop-verifying, step-down, down
//! ```

use std::error::Error;
use std::path::Path;

use holm_model::{ClusterId, DiskId, Epoch, NodeId, Revision, VmId};
use holm_vmm::drbd::{self, Content, Drbd, LaidOutDisk, Layout, Origin, Peer};
use holm_vmm::storage::Placement;
use uuid::Uuid;

type Outcome<T> = Result<T, Box<dyn Error>>;

const RUN_DIR: &str = "/run/holm-drbd-steps";

fn main() -> Outcome<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [dir, slot, steps @ ..] = arguments.as_slice() else {
        return Err("usage: drbd_steps DIR VM STEP...".into());
    };
    let drbd = Drbd::new(Path::new(dir), Path::new(RUN_DIR));
    steps.iter().try_for_each(|step| perform(&drbd, slot.parse()?, &step.split(' ').collect::<Vec<_>>()))
}

fn perform(drbd: &Drbd, slot: u16, step: &[&str]) -> Outcome<()> {
    let (vm, cluster) = (VmId(disk_id(slot, "0")?.0), ClusterId::default());
    let resource = drbd.resource(vm);
    match *step {
        ["check"] => drbd.check()?,
        ["vms"] => println!("{:?}", drbd.vms()?),
        ["observe"] => println!("{:?}", resource.observe()?),
        ["hint"] => futures::executor::block_on(drbd.hints().changed())?,
        ["attach", ref disks @ ..] => {
            let disks = disks.iter().map(|text| laid_out(slot, text)).collect::<Outcome<_>>()?;
            resource.attach(&Layout {
                cluster,
                began: Revision(1),
                slot,
                disks,
                resync_rate_bytes_per_s: 200 << 20,
            })?;
        }
        ["connect", local, remote, ref discard @ ..] => {
            let peer = Peer {
                node: NodeId(2),
                local: local.parse()?,
                remote: remote.parse()?,
                secret: vm.to_string(),
            };
            resource.connect(&peer, discard == ["discard"])?;
        }
        ["disconnect"] => resource.disconnect()?,
        ["fencing", on] => resource.set_fencing(on == "on")?,
        ["promote"] => resource.promote()?,
        ["demote"] => resource.demote()?,
        ["resume"] => resource.resume()?,
        ["detach"] => resource.detach()?,
        ["two-primaries", on] => resource.allow_two_primaries(on == "on")?,
        ["rate", bytes_per_s] => resource.set_rate(bytes_per_s.parse()?)?,
        ["verify"] => resource.verify()?,
        ["stop-verifying"] => resource.stop_verifying()?,
        ["grow-backing", disk, gib] => resource.grow_backing(disk_id(slot, disk)?, gib.parse()?)?,
        ["grow-device", disk] => resource.grow_device(disk_id(slot, disk)?)?,
        ["step-down"] => drbd::step_down_after_kill(Path::new(RUN_DIR), vm)?,
        ["down"] => resource.down()?,
        ["forget", disk, ref keep @ ..] => {
            let disposal = if keep == ["keep"] { holm_model::Disposal::NOTHING } else { everything() };
            resource.forget_disk(disk_id(slot, disk)?, &disposal)?;
        }
        ["delete", ref kept @ ..] => {
            resource.delete(
                &kept.iter().map(|disk| disk_id(slot, disk)).collect::<Outcome<Vec<_>>>()?,
                &everything(),
            )?;
        }
        ["dissolve", epoch] => resource.dissolve(Placement { vm, epoch: Epoch(epoch.parse()?), cluster })?,
        _ => return Err(format!("unknown step: {}", step.join(" ")).into()),
    }
    Ok(())
}

fn disk_id(slot: u16, number: &str) -> Outcome<DiskId> {
    Ok(DiskId(Uuid::from_u128((u128::from(slot) << 8) + number.parse::<u128>()?)))
}

fn laid_out(slot: u16, text: &str) -> Outcome<LaidOutDisk> {
    let fields: Vec<_> = text.split(':').collect();
    let [number, size_gib, lineage, origin, ref image @ ..] = fields[..] else {
        return Err(format!("{text} is not NUMBER:GIB:LINEAGE:ORIGIN[:IMAGE]").into());
    };
    let content = image.first().map_or(Content::Blank, |path| Content::Image((*path).into()));
    let origin = match origin {
        "own" => Origin::Own { create: None },
        "create" => Origin::Own { create: Some(content) },
        "same" => Origin::Same(content),
        "empty" => Origin::Empty,
        _ => return Err(format!("unknown origin: {origin}").into()),
    };
    let (id, number) = (disk_id(slot, number)?, number.parse()?);
    Ok(LaidOutDisk { id, number, size_gib: size_gib.parse()?, lineage: lineage.parse()?, origin })
}

/// The permission to delete any file. The scratch host belongs to no cluster.
fn everything() -> holm_model::Disposal {
    holm_model::State::default().disposal_before_trash().expect("an empty state has no trash")
}
