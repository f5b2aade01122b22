//! How each kind of operation is begun and held, and the result that it must have.

use holm_api::operation::OperationKind as Kind;
use serde_json::json;

use super::hold::Hold;
use super::site::Site;

#[derive(Clone, Copy)]
pub enum Begin {
    /// A command that waits for the operation.
    Command(&'static str),
    /// A request that returns at once. The client is then `holm operation wait`.
    Request(fn(&Site)),
}

pub struct Case {
    /// A fourth node is the other end of a migration, or gets lost.
    pub nodes: u8,
    pub prepare: fn(&mut Site),
    pub begin: Begin,
    pub hold: Hold,
    /// Whether the killed node is started again. Otherwise the operation must end without it.
    pub needs_all_nodes: bool,
    /// Puts the data that the operation has stored on the disk of a VM.
    pub reveal: fn(&Site),
    /// The VMs at the end, as in [`Outcome::vms`](super::outcome::Outcome::vms).
    pub vms: &'static [&'static str],
    /// If an interruption may fail the operation, the words by which its result reports that the VMs are as before.
    pub remains: Option<&'static str>,
}

const DB: &str = "db ACTIVE n1 first";
const CREATE_DB: &str = "vm create db --image debian --memory 64M --disk 1G";

/// The entry of each kind, or the reason why it cannot run here.
pub fn case(kind: Kind) -> Result<Case, &'static str> {
    Ok(match kind {
        Kind::Restore => of(purged_db, "backup restore db"),
        Kind::Snapshot => {
            Case { hold: Hold::Hypervisor, reveal: revert, ..of(db, "snapshot create db before") }
        }
        Kind::SnapshotRestore => {
            Case { hold: Hold::Hypervisor, ..of(changed_after_snapshot, "snapshot restore db before") }
        }
        Kind::Clone => Case { vms: &[DB, "copy ACTIVE n1 first"], ..of(db, "vm clone db copy") },
        Kind::Rebuild => Case { vms: &["db ACTIVE n1 image"], ..of(db, "vm rebuild db --image debian") },
        Kind::Image => of(db, "image create golden --vm db"),
        Kind::TrashRestore => of(deleted_db, "trash restore db"),
        Kind::Migration => Case {
            remains: Some("stays on node `n4`"),
            ..with_n4(db_on_n4, "vm migrate db --node n1 --max-pause 1m")
        },
        Kind::Resync | Kind::Verify => return Err("needs real DRBD, which simulated nodes do not have"),
        Kind::Backup => Case { reveal: restore, ..of(db_and_repository, "backup create db") },
        Kind::BackupCheck => of(saved_db, "backup check --read-all"),
        Kind::BackupPrune => {
            Case { reveal: restore, vms: &["db ACTIVE n1 later"], ..of(deleted_backup, "backup prune") }
        }
        Kind::BackupDrill => of(saved_db, "backup drill db"),
        Kind::VolumeRestore => of(saved_volume, "backup restore volume:data --name copy"),
        Kind::BackupScan => of(saved_db, "backup repository scan nas"),
        Kind::Drain => with_n4(db_on_n4, "node drain n4 --migrate --max-pause 1m"),
        Kind::Return => with_n4(maintenance, "node maintenance n1 off --return-vms"),
        Kind::Evacuation => Case {
            vms: &["db ACTIVE n1 image"],
            ..with_n4(failed_n4, "vm evacuate --node n4 --confirm-node-off")
        },
        Kind::Rebalance => Case {
            vms: &[DB, "web ACTIVE n4 image"],
            ..with_n4(crowded_n4, "cluster rebalance --apply --migrate --max-pause 1m")
        },
        Kind::RollingReboot if !nix::unistd::geteuid().is_root() => {
            return Err("needs root to give a host its boot id");
        }
        Kind::RollingReboot => Case {
            hold: Hold::Reboot,
            needs_all_nodes: true,
            vms: &[],
            ..of(|_| (), "cluster reboot n1 --settle 0s")
        },
        Kind::Upgrade | Kind::Adoption => unreachable!("these run on supervised hosts"),
        Kind::Shutdown => {
            Case { vms: &["db SHUTOFF n1 first"], ..of(db, "cluster shutdown --keep-hosts-on") }
        }
        Kind::KeyRotation => Case { needs_all_nodes: true, ..of(closed, "access rotate") },
        Kind::Move => Case {
            vms: &["db ACTIVE cell2/n2 first"],
            remains: Some("stays in its cell"),
            ..of(db_in_cell, "vm move db --cell cell2")
        },
        Kind::SiteApplication => {
            Case { vms: &["till ACTIVE n1 image"], ..of(|_| (), "apply -f @/site.yaml") }
        }
        Kind::Rollout => Case {
            vms: &["till ACTIVE cell1/n2 image"],
            ..begun_by(|site| site.add_cell("cell1"), Begin::Request(roll_out))
        },
        Kind::SiteRestore => with_n4(removed_n4, "backup restore --all"),
        Kind::Download => Case {
            hold: Hold::WebServer,
            reveal: |site| site.run(&["vm create db --image fresh --memory 64M --disk 1G"]),
            vms: &["db ACTIVE n1 fresh"],
            ..begun_by(|_| (), Begin::Request(download))
        },
    })
}

fn begun_by(prepare: fn(&mut Site), begin: Begin) -> Case {
    Case {
        nodes: 3,
        prepare,
        begin,
        hold: Hold::Worker,
        needs_all_nodes: false,
        reveal: |_| (),
        vms: &[DB],
        remains: None,
    }
}

fn of(prepare: fn(&mut Site), command: &'static str) -> Case {
    begun_by(prepare, Begin::Command(command))
}

fn with_n4(prepare: fn(&mut Site), command: &'static str) -> Case {
    Case { nodes: 4, ..of(prepare, command) }
}

fn db(site: &mut Site) {
    site.run(&[CREATE_DB]);
    site.write("first");
}

fn deleted_db(site: &mut Site) {
    db(site);
    site.run(&["vm delete db"]);
}

fn changed_after_snapshot(site: &mut Site) {
    db(site);
    site.run(&["snapshot create db before"]);
    site.write("later");
}

fn closed(site: &mut Site) {
    db(site);
    site.run(&["access close"]);
}

const CREATE_REPOSITORY: &str = "backup repository create nas @/nas --passphrase-file @/passphrase";

fn db_and_repository(site: &mut Site) {
    db(site);
    site.run(&[CREATE_REPOSITORY]);
}

fn saved_db(site: &mut Site) {
    db_and_repository(site);
    site.run(&["backup create db"]);
}

fn saved_volume(site: &mut Site) {
    db_and_repository(site);
    site.run(&[
        "volume create data --size 1G",
        "vm attach db data",
        "vm detach db data",
        "backup create volume:data",
    ]);
}

/// The backup has the settings that a restore applies last.
fn purged_db(site: &mut Site) {
    db_and_repository(site);
    site.run(&["snapshot schedule db --every 1d --keep 3", "vm set db --protect", "backup create db"]);
    site.run(&["vm set db --unprotect", "vm delete db --purge"]);
}

fn deleted_backup(site: &mut Site) {
    saved_db(site);
    let first = site.cluster.good("backup list --vm db -o name");
    site.write("later");
    site.run(&["backup create db", &format!("backup delete {}", first.trim())]);
}

fn db_on_n4(site: &mut Site) {
    site.run(&["node cordon n1", "node uncordon n4"]);
    db(site);
    site.run(&["node uncordon n1"]);
}

fn crowded_n4(site: &mut Site) {
    db_on_n4(site);
    site.run(&["vm create web --image debian --memory 64M --disk 1G --node n4"]);
}

fn maintenance(site: &mut Site) {
    db(site);
    site.run(&["node uncordon n4", "node maintenance n1 on --migrate --max-pause 1m"]);
}

fn lose_n4(site: &Site) {
    site.kill(3);
    site.until_up("node show n4", false);
}

fn failed_n4(site: &mut Site) {
    db_on_n4(site);
    site.run(&["vm set db --disk-loss recreate"]);
    lose_n4(site);
}

fn removed_n4(site: &mut Site) {
    db_on_n4(site);
    site.run(&[CREATE_REPOSITORY, "backup create db"]);
    lose_n4(site);
    site.run(&["node remove n4 --confirm-node-off"]);
}

fn db_in_cell(site: &mut Site) {
    site.add_cell("cell1");
    site.add_cell("cell2");
    site.run(&[&format!("{CREATE_DB} --cell cell1")]);
    site.write("first");
}

fn roll_out(site: &Site) {
    site.run(&["rollout start -f @/site.yaml"]);
}

/// `holm image import` would download the file itself.
fn download(site: &Site) {
    let serving = site.cluster.json("cluster status")["node"]["name"].clone();
    let node = site.cluster.dev.nodes().into_iter().find(|node| node["name"] == serving).unwrap();
    let source = format!("http://{}/fresh.raw", site.server.local_addr().unwrap());
    let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
    let request = agent.post(format!("http://{}/v1/image-downloads", node["api"].as_str().unwrap()));
    let body = json!({"source": source, "name": "fresh"}).to_string();
    assert_eq!(request.content_type("application/json").send(body).unwrap().status().as_u16(), 202);
}

fn revert(site: &Site) {
    site.write("later");
    site.run(&["snapshot restore db before"]);
}

fn restore(site: &Site) {
    site.run(&["vm delete db --purge", "backup restore db"]);
}
