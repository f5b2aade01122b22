//! A backup from Proxmox becomes images, and the printed command creates its VM.

#[path = "../../../vmm/tests/disk_image/vma_writer.rs"]
mod vma_writer;

use std::fs;

use crate::cluster::Cluster;

const CONFIG: &str =
    "boot: order=scsi0\ncores: 1\nmemory: 96\nname: till\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0
scsi0: local:vm-100-disk-0\nscsi1: local:vm-100-disk-1\n";

#[test]
fn printed_command_creates_the_vm_with_its_size_address_and_data() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    let archive = vma_writer::archive(CONFIG, &[("drive-scsi1", &[2; 65536]), ("drive-scsi0", &[1; 65536])]);
    fs::write(site.path("short.vma"), &archive[..archive.len() - 4096]).unwrap();
    site.bad("image import @/short.vma", &["vzdump archive", "truncated"]);
    assert_eq!(site.good("image list -o name"), "");

    fs::write(site.path("vzdump-qemu-100-2026_12_01-02_00_00.vma"), archive).unwrap();
    let printed = site.good("image import @/vzdump-qemu-100-2026_12_01-02_00_00.vma");
    site.create_as_printed(&printed);
    let vm = site.json("vm show till");
    assert_eq!(
        (&vm["flavor"]["memory_mib"], &vm["ports"][0]["mac"]),
        (&96.into(), &"bc:24:11:00:00:01".into())
    );
    assert_eq!(vm["volumes"].as_array().unwrap().len(), 1);
    let mut begin = [0; 4];
    std::io::Read::read_exact(&mut fs::File::open(site.disk("till")).unwrap(), &mut begin).unwrap();
    assert_eq!(begin, [1; 4]);

    let printed = site.good("image import @/vzdump-qemu-100-2026_12_01-02_00_00.vma --name second");
    assert!(printed.contains("holm vm create second "), "{printed}");
    site.good("volume create third-disk2 --size 1G");
    let warnings = site.warnings("image import @/vzdump-qemu-100-2026_12_01-02_00_00.vma --name third");
    assert!(
        warnings.contains("another VM has the MAC address") && warnings.contains("`third-disk2` exists"),
        "{warnings}"
    );
}

#[test]
fn eight_disks_and_nine_interfaces_are_kept_or_named() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    let disks = (0..8).map(|n| format!("scsi{n}: local:vm-100-disk-{n}\n"));
    let interfaces = (0..9).map(|n| format!("net{n}: virtio=BC:24:11:00:00:0{n},bridge=vmbr{n},tag=100\n"));
    let config =
        format!("name: till\nmemory: 96\nstartup: order=3\n{}", String::from_iter(disks.chain(interfaces)));
    let names: Vec<_> = (0..8).map(|n| format!("drive-scsi{n}")).collect();
    let disks: Vec<_> = names.iter().map(|name| (name.as_str(), &[1; 512][..])).collect();
    fs::write(site.path("vzdump-qemu-100-2026_12_01-02_00_00.vma"), vma_writer::archive(&config, &disks))
        .unwrap();

    let output = site.run("image import @/vzdump-qemu-100-2026_12_01-02_00_00.vma");
    let warnings = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(warnings.contains("net8 on vmbr8-vlan100 with the MAC address bc:24:11:00:00:08"), "{warnings}");
    let printed = crate::cluster::succeeded("import", output);
    assert_eq!(printed.matches("holm vm interface attach till").count(), 7);
    site.create_as_printed(&printed);
    let vm = site.json("vm show till");
    assert_eq!(
        serde_json::json!([vm["volumes"].as_array().unwrap().len(), vm["start_order"], vm["no_seed"]]),
        serde_json::json!([7, 3, true])
    );
}
