//! Transfers between nodes that have copies of the VM's disks.

use holm_vmm::Hypervisor;

use super::super::host::ROOT;
use super::*;

#[tokio::test]
async fn disks_and_snapshots_of_a_replicated_vm_stay_where_they_are() {
    for is_running in [false, true] {
        let dir = memory_dir();
        let [from, to] = [1, 2].map(|byte| Host::with_copy(&dir.path().join(byte.to_string()), byte));
        from.snapshot().await.expect("snapshot");
        std::fs::write(vm_file(&from, "seed.img"), "seed").expect("written");
        let (near, far) = link(Fault::None);
        let receiving = receive(&to, RESERVED, far);
        let departure =
            Departure { placement: PLACED, volumes: vec![VOLUME], is_running, is_replicated: true };
        let mut sender =
            Sender::open(&from.storage, departure, near, Default::default()).await.expect("opened");
        assert_eq!(sender.finish().await.expect("sent").sent_bytes, 4);
        receiving.await.expect("task").expect("received");
        assert_eq!(std::fs::read(vm_file(&to, "seed.img")).expect("seed"), b"seed");

        from.driver.release(VM, PLACED.epoch).await.expect("released");
        for (host, byte) in [(&from, 1), (&to, 2)] {
            assert!(host.storage.transferred_volumes(VM).expect("list").is_empty());
            assert_eq!([ROOT, VOLUME].map(|disk| host.content(VM, disk)), [Some((byte, 1)); 2]);
        }
        assert_eq!((from.snapshot_content(), to.snapshot_content()), (Some(vec![(1, 1); 2]), None));
    }
}

#[tokio::test]
async fn plain_disks_are_not_sent_to_a_node_with_a_copy() {
    let dir = memory_dir();
    let (from, to) = (Host::with_vm(&dir.path().join("from"), 1), Host::with_copy(&dir.path().join("to"), 2));
    let before = contents(&to);
    let refusal = transfer(&from, &to, Fault::None).await.expect_err("refused");
    assert!(refusal.to_string().contains("replicated copy"), "{refusal}");
    assert_eq!(contents(&to), before);
}

#[tokio::test]
async fn transferred_volume_is_kept_once_it_belongs_to_a_copy() {
    let dir = memory_dir();
    let (from, to) = hosts(dir.path(), dir.path());
    transfer(&from, &to, Fault::None).await.expect("transferred");
    std::fs::create_dir_all(to.copy_dir()).expect("copy of the same VM");
    let other = from.storage.copies_dir().join(uuid::Uuid::from_u128(77).to_string());
    std::fs::create_dir_all(&other).expect("copy of another VM");
    std::fs::write(other.join(format!("{VOLUME}.md")), "").expect("metadata");
    for host in [&from, &to] {
        assert!(host.storage.transferred_volumes(VM).expect("list").is_empty());
    }
}
