//! A VM keeps its installer until it is ejected.

use std::fs;
use std::process::Command;

use holm_testing::skips_without;

use crate::cluster::Cluster;

/// Makes the bootable `installer.iso` and `data.iso` with xorriso.
pub fn make_isos(site: &Cluster) {
    fs::create_dir(site.path("root")).unwrap();
    fs::write(site.path("root/efi.img"), [0; 8192]).unwrap();
    for options in ["-o installer.iso -e efi.img -no-emul-boot", "-o data.iso"] {
        let arguments = format!("-as mkisofs {options} root");
        let made = Command::new("xorriso").args(arguments.split(' ')).current_dir(site.dir.path()).output();
        assert!(made.unwrap().status.success());
    }
}

#[test]
fn vm_has_an_empty_disk_and_its_iso_until_the_ejection() {
    if skips_without("vm create --iso", &["xorriso"]) {
        return;
    }
    let Some(site) = Cluster::down() else { return };
    make_isos(&site);
    site.good("dev up --nodes 2 --hypervisor simulated");
    let iso = fs::read(site.path("installer.iso")).unwrap();
    fs::write(site.path("short.iso"), &iso[..iso.len() - 4096]).unwrap();
    site.bad("vm create fw --iso @/short.iso --disk 1G", &["the ISO is truncated"]);
    site.bad("vm create fw --iso @/data.iso --disk 1G", &["cannot boot with UEFI"]);
    site.bad("vm create fw --iso @/installer.iso", &["--disk 20G"]);

    for vm in ["fw", "second"] {
        let printed = site.good(&format!("vm create {vm} --iso @/installer.iso --disk 1G --memory 64M"));
        assert!(printed.contains(&format!("holm vm eject {vm}")), "{printed}");
    }
    site.good("vm delete second --purge");
    assert_eq!(fs::metadata(site.disk("fw")).unwrap().len(), 1 << 30);
    site.bad("image delete installer", &["fw"]);
    site.bad("vm migrate fw", &["holm vm eject fw"]);

    site.good("vm eject fw");
    let vm = site.json("vm show fw");
    assert_eq!((&vm["status"], &vm["run"], vm["iso"].is_null()), (&"ACTIVE".into(), &2.into(), true));
    site.bad("vm eject fw", &["no ISO"]);
    site.good("vm migrate fw");
    site.good("image delete installer");
}
