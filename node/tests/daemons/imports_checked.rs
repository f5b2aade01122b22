//! REST refuses incomplete disks, and warns about disks and user data that leave a VM unusable.

use hyper::Method;
use serde_json::json;

use crate::daemon::Daemon;

/// A disk of 1 MiB whose MBR has one Linux partition that ends at `end_sector`.
fn disk(end_sector: u32) -> Vec<u8> {
    let mut disk = vec![0; 1 << 20];
    (disk[450], disk[454]) = (0x83, 1);
    disk[458..462].copy_from_slice(&(end_sector - 1).to_le_bytes());
    disk[510..512].copy_from_slice(&[0x55, 0xaa]);
    disk
}

#[tokio::test(flavor = "multi_thread")]
async fn short_disk_needs_an_override_and_then_reaches_every_node() {
    let nodes = Daemon::three().await;
    let path = "/v1/images?name=short&kind=raw-disk";
    let refused = nodes[0].send(Method::POST, path, &[], disk(4096).into()).await.expect(422).json;
    assert!(refused["detail"].as_str().unwrap().contains("its partition table needs 2097152"), "{refused}");
    assert!(refused["hint"].as_str().unwrap().contains("--allow-damaged"), "{refused}");

    let path = format!("{path}&allow_damaged=true");
    nodes[0].send(Method::POST, &path, &[], disk(4096).into()).await.expect(201);
    let is_everywhere = async |node: &Daemon| {
        let image = node.get("/v1/images/short").await.expect(200).json;
        (image["holders"].as_array()?.len() == 3).then_some(())
    };
    nodes[0].until("each node has it", is_everywhere).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rest_warns_without_an_efi_partition_and_without_the_default_user() {
    let daemon = Daemon::first().await;
    let path = "/v1/images?name=bios&kind=raw-disk";
    let image = daemon.send(Method::POST, path, &[], disk(2048).into()).await.expect(201).json;
    assert!(image["warnings"][0].as_str().unwrap().contains("no EFI system partition"), "{image}");

    let key =
        "# Anna\nssh-ed25519\tAAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti\tanna\n";
    let user_data = "#cloud-config\nusers:\n- name: anna\n";
    let vm =
        json!({"name": "a", "memory_mib": 64, "image": "bios", "ssh_keys": [key], "user_data": user_data});
    let vm = daemon.post("/v1/vms", vm).await.expect(202).json;
    assert!(vm["warnings"].to_string().contains("`users:` without `default`"), "{vm}");
}
