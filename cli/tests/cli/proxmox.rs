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
    for command in printed.lines().find(|line| line.contains("holm vm create")).unwrap().split("&&") {
        site.good(command.trim().strip_prefix("holm ").unwrap());
    }
    let vm = site.json("vm show till");
    assert_eq!(
        (&vm["flavor"]["memory_mib"], &vm["ports"][0]["mac"]),
        (&96.into(), &"bc:24:11:00:00:01".into())
    );
    assert_eq!(vm["volumes"].as_array().unwrap().len(), 1);
    let mut begin = [0; 4];
    std::io::Read::read_exact(&mut fs::File::open(site.disk("till")).unwrap(), &mut begin).unwrap();
    assert_eq!(begin, [1; 4]);
}
