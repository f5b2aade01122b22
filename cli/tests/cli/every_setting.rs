//! One VM with every setting takes each way on which Holm creates a VM from another one.

use std::fs;

use holm_api::VmBackup;
use holm_api::settings::Setting::{self, *};
use holm_api::settings::Settings;

use crate::cluster::Cluster;
use crate::lost_disks::until;
use crate::vm_backup::files;

/// Add the option of a new setting here, with a value that is not its default.
const OPTIONS: &str = "--flavor custom --image disk --kernel linux --initramfs initrd --cmdline quiet --screen --smbios serial=A1 \
    --disk-bandwidth 5M --disk-iops 100 --nested off \
    --ssh-key @/key.pub --password-file @/password --publish 8080:80 --on-no-host fail --disk-loss recreate --restart always \
    --start-order 3 --start-delay 2s --readiness port=80,path=/up,timeout=1h,permanent,fail-after=2m,max-reboots=3 \
    --selector rack!=b --toleration gpu --priority 5 --preemptible --description till --tag shop --metadata owner=anna --protect";
/// These refer to the nodes or the other VMs of one cell, or need DRBD. They have their own tests.
const LEFT_OUT: &[Setting] = &[Node, Zone, Group, SameHost, DifferentHost, Near, Copies, Usb];

/// Backs the VM up, because only a backup shows all its settings. Returns them and the backup's folder.
fn backed_up(site: &Cluster, vm: &str) -> (Settings, String) {
    let out = tempfile::tempdir_in(site.dir.path()).unwrap().keep();
    files::add_quick_key(&out);
    site.good(&format!("vm backup {vm} --to {}", out.display()));
    let folder = fs::read_dir(out.join(vm)).unwrap().next().unwrap().unwrap().path();
    let record: VmBackup = serde_json::from_slice(&files::read(&folder, "vm.json")).unwrap();
    (
        Settings::of_backup(&record).with_extra_specs(&record.extra_specs).with(InstanceId, ["any"]),
        folder.display().to_string(),
    )
}

fn changed(site: &Cluster, original: &Settings, vm: &str) -> Vec<Setting> {
    original.differences(&backed_up(site, vm).0).iter().map(|it| it.setting).collect()
}

fn delete(site: &Cluster, vm: &str, option: &str) {
    site.good(&format!("vm set {vm} --unprotect"));
    site.good(&format!("vm delete {vm}{option}"));
}

#[test]
fn failover_vm_with_user_data_keeps_its_settings() {
    take_every_way(
        "--nodes 3 --hypervisor simulated",
        "--availability failover --user-data @/data",
        &[NoSeed],
    );
}

#[test]
fn real_vm_without_a_seed_keeps_its_settings_and_is_adopted_as_it_booted() {
    if holm_harness::real::skipped("every setting of a real VM") {
        return;
    }
    let Some((clusters, original)) =
        take_every_way("--nodes 1 --hypervisor cloud-hypervisor", "--no-seed", &[Failover, UserData])
    else {
        return;
    };
    let site = &clusters[2];
    site.good("vm start web");
    site.good("vm stop web --force");
    let home = site.disk("web").parent().unwrap().to_owned();
    let aside = home.parent().unwrap().with_file_name("aside");
    assert!(std::process::Command::new("cp").arg("-a").args([&home, &aside]).status().unwrap().success());
    // The trash does not list a pending `--purge`, which would also delete the files that return too early.
    delete(site, "web", "");
    until("the files are in the trash", || site.good("trash list -o json").contains("stored"));
    site.good("trash empty");
    until("the deletion has ended", || !home.exists() && site.list("trash list").is_empty());
    fs::rename(&aside, &home).unwrap();
    until("the VM is an orphan", || site.list("orphan list").len() == 1);
    let id = home.file_name().unwrap().display();
    site.good(&format!("orphan adopt {id} --name web --image disk"));
    // The files of an orphan show only its size and how it booted. A new setting that affects the boot must not be added here.
    let lost = [
        Flavor,
        ExtraSpec,
        Mac,
        Address,
        ExtraAddress,
        SecurityGroup,
        BandwidthLimit,
        PublishedPort,
        Volume,
        NodeSelector,
        Toleration,
        Priority,
        Preemptible,
        OnNoHost,
        DiskLoss,
        RestartPolicy,
        StartOrder,
        StartDelay,
        Readiness,
        SshKey,
        Password,
        Description,
        Tag,
        Metadata,
        Protection,
        SnapshotSchedule,
    ];
    assert_eq!(changed(site, &original, "web"), lost, "adoption");
}

/// Sends the VM through a move, a clone, the trash, a backup and an export. Returns the clusters and its original settings.
/// The VM is in the last one.
fn take_every_way(cells: &str, options: &str, unset: &[Setting]) -> Option<([Cluster; 3], Settings)> {
    let cell =
        || Some(Cluster { variables: vec![("PATH", std::env::var("PATH").unwrap())], ..Cluster::down()? });
    let (top, first, site) = (crate::boot_options::site()?, cell()?, cell()?);
    top.good("flavor create custom --vcpus 2 --memory 64M --disk 1G --property hw:cpu_policy=shared");
    for (cell, name) in [(&first, "berlin"), (&site, "paris")] {
        cell.good(&format!("dev up {cells}"));
        cell.good("security-group create shop");
        cell.good(&format!("cell join {} --name {name}", top.good("cell token create").trim()));
        until("the cell is up", || top.json(&format!("cell show {name}"))["up"] == true);
        // This VM waits until the cell has reported its capacity, whereas `--on-no-host fail` would not.
        top.good(&format!("vm create {name} --image linux --memory 64M --no-network --off --cell {name}"));
    }
    fs::write(top.path("password"), "correct horse").unwrap();
    fs::write(
        top.path("key.pub"),
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB anna",
    )
    .unwrap();
    fs::write(top.path("data"), "#cloud-config\nhostname: till\n").unwrap();
    let warnings = top.warnings(&format!("vm create web {OPTIONS} {options} --cell berlin"));
    assert_eq!(warnings.contains("only a rescue system"), !unset.contains(&NoSeed), "{warnings}");
    first.good("vm interface set web default --security-group shop --egress-limit 10Mbit --allow-address 192.168.0.0/16");
    first.good("snapshot schedule web --every 1d --keep 3");
    top.good("vm stop web --force");
    let (original, _) = backed_up(&first, "web");
    top.good("vm move web --cell paris");
    assert_eq!(changed(&site, &original, "web"), [], "move");

    // A VM with a volume cannot move.
    fs::write(site.path("nas"), vec![0; 1 << 20]).unwrap();
    site.good("volume create nas --path @/nas --read-only");
    site.good("vm attach web nas");
    let (original, backup) = backed_up(&site, "web");
    assert_eq!(
        original.unset().into_iter().filter(|it| !LEFT_OUT.contains(it)).collect::<Vec<_>>(),
        unset,
        "add it to OPTIONS"
    );
    let if_set = |all: &[Setting]| Vec::from_iter(all.iter().copied().filter(|it| !unset.contains(it)));
    let changed = |vm: &str| changed(&site, &original, vm);

    site.good(if unset.contains(&NoSeed) { "vm clone web copy" } else { "vm clone web copy --off" });
    let own = [
        Name,
        Smbios,
        Mac,
        Address,
        ExtraAddress,
        PublishedPort,
        Volume,
        UserData,
        Protection,
        SnapshotSchedule,
    ];
    assert_eq!(changed("copy"), if_set(&own), "clone");

    delete(&site, "web", "");
    site.good("trash restore web");
    assert_eq!(changed("web"), [Protection], "trash");

    delete(&site, "web", " --purge");
    site.good(&format!("vm restore {backup}"));
    assert_eq!(changed("web"), [], "backup");

    // An export leaves out the VMs of the top, but the restored one belongs to the cell.
    fs::write(site.path("site.yaml"), site.good("export --with-addresses")).unwrap();
    delete(&site, "web", " --purge");
    site.good("apply -f @/site.yaml");
    assert_eq!(changed("web"), if_set(&[UserData, Password]), "export");
    Some(([top, first, site], original))
}
