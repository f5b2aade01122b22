//! One real daemon and real guests, through REST: a VM's whole life, and every way in which a guest or its VMM
//! misbehaves, each ending in a status with a reason that an operator understands and with nothing left behind.

use std::time::Duration;

use anyhow::{Context, Result};
use holm_api::vm::{ObservedState, Power};
use holm_api::{Node, Vm, VmStatus};
use holm_jepsen::harness::client::Call;
use holm_jepsen::harness::{Client, Cluster, Setup, real, wait_for};
use serde_json::{Value, json};

pub const LIMIT: Duration = Duration::from_secs(30);
const BANNER: &str = "Holm test guest";

/// A one-node cluster with a flavor and one guest imported as `guest`.
pub async fn cluster(variant: &str) -> Result<(Cluster, Client)> {
    let cluster = Cluster::start(&Setup::real(1)).await?;
    let mut client = cluster.daemons[0].client();
    client.create_tiny_flavor().await?;
    client.import_kernel("guest", cluster.test_guest(variant)?).await?;
    Ok((cluster, client))
}

/// A one-node cluster whose daemon finds `script` when it looks for the VMM.
async fn cluster_with_stand_in(script: &str) -> Result<(Cluster, Client, tempfile::TempDir)> {
    let dir = tempfile::tempdir()?;
    let search_path = Some(real::path_with_stand_in(dir.path(), script)?);
    let setup = Setup { search_path, ..Setup::real(1) };
    let cluster = Cluster::start(&setup).await?;
    let mut client = cluster.daemons[0].client();
    client.create_tiny_flavor().await?;
    client.import_kernel("guest", cluster.test_guest("banner")?).await?;
    Ok((cluster, client, dir))
}

/// Deletes the VMs, stops the daemon, and checks that nothing is left.
async fn end(mut cluster: Cluster, mut client: Client) -> Result<()> {
    for vm in client.all_vms().await? {
        let gone = client.delete_vm(&vm.name, LIMIT).await;
        gone.with_context(|| format!("the end of the daemon's log:\n{}", cluster.daemons[0].last_words()))?;
    }
    assert_eq!(cluster.vmms(), [], "a VMM outlived its VM");
    let sockets: Vec<_> = std::fs::read_dir(cluster.daemons[0].run_dir())?
        .filter_map(|entry| Some(entry.ok()?.file_name()))
        .filter(|name| name != "api.sock" && name != "lease")
        .collect();
    assert!(sockets.is_empty(), "left in the run directory: {sockets:?}");
    let nodes = client.get::<Node>("/v1/nodes/n1").await?;
    assert_eq!(nodes.inventory["VCPU"].used, 0, "a claim leaked");
    assert_eq!(cluster.shut_down(), Vec::<String>::new());
    Ok(())
}

/// By default, Holm would restart the VM `a` after a failure.
async fn create_without_restarts(client: &mut Client) -> Result<Vm> {
    let body = json!({"name": "a", "image": "guest", "flavor": "tiny", "restart_policy": "never"});
    client.post("/v1/vms", body).await
}

async fn log(client: &mut Client, vm: &str) -> Result<String> {
    let log = client.raw(Call::get(format!("/v1/vms/{vm}/log"))).await?;
    Ok(String::from_utf8_lossy(&log.body).into_owned())
}

fn reason(vm: &Vm) -> &str {
    vm.fault.as_ref().map_or("", |fault| fault.message.as_str())
}

/// Waits for `status`, ERROR or SHUTOFF, with no step under way.
async fn wait_ended(cluster: &Cluster, vm: &str, status: VmStatus) -> Result<Vm> {
    let path = format!("/v1/vms/{vm}");
    wait_for(&format!("{vm} to be {status}"), LIMIT, || async {
        let vm: Vm = cluster.daemons[0].client().get(&path).await?;
        Ok((vm.status == status && vm.task_state.is_none()).then_some(vm))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vm_boots_stops_starts_reboots_and_goes() -> Result<()> {
    if real::skipped("a_vm_boots_stops_starts_reboots_and_goes") {
        return Ok(());
    }
    let (cluster, mut client) = cluster("banner").await?;
    client.create_vm("a", "guest").await?;
    client.wait_status("a", VmStatus::Active, LIMIT).await?;
    wait_for("the banner", LIMIT, || async {
        Ok(log(&mut cluster.daemons[0].client(), "a").await?.contains(BANNER).then_some(()))
    })
    .await?;
    let first = cluster.vmms();
    assert_eq!(first.len(), 1);

    client.post::<Vm>("/v1/vms/a/stop", json!({"force": true})).await?;
    let vm = client.wait_status("a", VmStatus::Shutoff, LIMIT).await?;
    assert_eq!(vm.power, Power::Off);
    assert_eq!(cluster.vmms(), []);

    client.post::<Vm>("/v1/vms/a/start", json!({})).await?;
    client.wait_status("a", VmStatus::Active, LIMIT).await?;
    let second = cluster.vmms();
    assert_eq!(second.len(), 1);

    client.post::<Vm>("/v1/vms/a/reboot", json!({"hard": true})).await?;
    let vm = client.wait_status("a", VmStatus::Active, LIMIT).await?;
    assert_eq!((vm.run, vm.observed.map(|observed| observed.run)), (3, Some(3)));
    let third = cluster.vmms();
    assert_eq!(third.len(), 1);
    assert!(first != second && second != third, "each power-on is a process of its own");
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_that_powers_off_at_once_is_shutoff_with_the_reason() -> Result<()> {
    if real::skipped("a_guest_that_powers_off_at_once_is_shutoff_with_the_reason") {
        return Ok(());
    }
    let (cluster, mut client) = cluster("poweroff").await?;
    client.create_vm("a", "guest").await?;
    let vm = wait_ended(&cluster, "a", VmStatus::Shutoff).await?;
    assert!(reason(&vm).contains("guest"), "{:?}", vm.fault);
    assert_eq!(cluster.vmms(), []);
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_that_resets_in_a_loop_is_in_error_with_the_reason() -> Result<()> {
    if real::skipped("a_guest_that_resets_in_a_loop_is_in_error_with_the_reason") {
        return Ok(());
    }
    let (cluster, mut client) = cluster("reset").await?;
    create_without_restarts(&mut client).await?;
    let vm = wait_ended(&cluster, "a", VmStatus::Error).await?;
    assert!(reason(&vm).contains("is in a reset loop"), "{:?}", vm.fault);
    assert_eq!(cluster.vmms(), []);
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vmm_that_is_killed_leaves_an_error_and_starts_again_when_asked() -> Result<()> {
    if real::skipped("a_vmm_that_is_killed_leaves_an_error_and_starts_again_when_asked") {
        return Ok(());
    }
    let (cluster, mut client) = cluster("banner").await?;
    create_without_restarts(&mut client).await?;
    client.wait_status("a", VmStatus::Active, LIMIT).await?;
    cluster.vmms().first().expect("one VMM runs").kill()?;
    let vm = wait_ended(&cluster, "a", VmStatus::Error).await?;
    assert!(reason(&vm).contains("signal 9") || reason(&vm).contains("SIGKILL"), "{:?}", vm.fault);
    client.post::<Vm>("/v1/vms/a/start", json!({})).await?;
    client.wait_status("a", VmStatus::Active, LIMIT).await?;
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vmm_that_does_not_answer_is_not_restarted_for_that() -> Result<()> {
    if real::skipped("a_vmm_that_does_not_answer_is_not_restarted_for_that") {
        return Ok(());
    }
    let (cluster, mut client) = cluster("banner").await?;
    client.create_vm("a", "guest").await?;
    client.wait_status("a", VmStatus::Active, LIMIT).await?;
    let before = cluster.vmms();
    let stopped = before[0].stop()?;
    let daemon = &cluster.daemons[0];
    let observed = |wanted: ObservedState| async move {
        wait_for(&format!("the node to say {wanted:?}"), LIMIT, || async {
            let vm: Vm = daemon.client().get("/v1/vms/a").await?;
            Ok(vm.observed.as_ref().is_some_and(|observed| observed.state == wanted).then_some(vm))
        })
        .await
    };
    let vm = observed(ObservedState::Unknown).await?;
    assert_eq!(vm.status, VmStatus::Active, "the last known status stands");
    assert!(vm.observed.is_some_and(|observed| observed.reason.is_some_and(|reason| !reason.is_empty())));
    drop(stopped);
    observed(ObservedState::Running).await?;
    assert_eq!(cluster.vmms(), before);
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vmm_that_crashes_at_start_is_quoted_in_the_error() -> Result<()> {
    if real::skipped("a_vmm_that_crashes_at_start_is_quoted_in_the_error") {
        return Ok(());
    }
    let script = "#!/bin/sh\n\
        [ \"$1\" = --version ] && { echo cloud-hypervisor v53.0; exit 0; }\n\
        echo 'the flux capacitor is missing' >&2\n\
        exit 1\n";
    let (cluster, mut client, _dir) = cluster_with_stand_in(script).await?;
    client.create_vm("a", "guest").await?;
    let vm = wait_ended(&cluster, "a", VmStatus::Error).await?;
    assert!(reason(&vm).contains("the flux capacitor is missing"), "{:?}", vm.fault);
    assert_eq!(vm.excluded.len(), 1, "the only host was tried: {:?}", vm.excluded);
    assert_eq!((vm.node, vm.epoch), (None, None), "the claim was given back");
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_too_old_a_vmm_or_none_takes_no_vms_and_says_why() -> Result<()> {
    if real::skipped("a_node_with_too_old_a_vmm_or_none_takes_no_vms_and_says_why") {
        return Ok(());
    }
    let old = "#!/bin/sh\necho cloud-hypervisor v40.0\n";
    let (cluster, client, _dir) = cluster_with_stand_in(old).await?;
    takes_no_vms(cluster, client, &["v40.0", "v53.0"]).await?;

    let empty = tempfile::tempdir()?;
    let search_path = Some(empty.path().display().to_string());
    let setup = Setup { search_path, ..Setup::real(1) };
    let cluster = Cluster::start(&setup).await?;
    let mut client = cluster.daemons[0].client();
    client.create_tiny_flavor().await?;
    client.import_kernel("guest", cluster.test_guest("banner")?).await?;
    takes_no_vms(cluster, client, &["not on PATH"]).await
}

/// Checks that the node and a refused VM both give the reason, with these words.
async fn takes_no_vms(cluster: Cluster, mut client: Client, words: &[&str]) -> Result<()> {
    let node = wait_for("the node's report", LIMIT, || async {
        let node: Node = cluster.daemons[0].client().get("/v1/nodes/n1").await?;
        Ok(node.hypervisor.is_some().then_some(node))
    })
    .await?;
    let why = node.hypervisor.expect("just waited for").reason;
    assert!(words.iter().all(|word| why.contains(word)), "{why}");
    let body = json!({"name": "a", "flavor": "tiny", "image": "guest", "on_no_host": "fail"});
    client.post::<Vm>("/v1/vms", body).await?;
    let vm = wait_ended(&cluster, "a", VmStatus::Error).await?;
    assert!(vm.refusals.iter().any(|refusal| refusal.message.contains(words[0])), "{:?}", vm.refusals);
    end(cluster, client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn guest_gets_its_initramfs_and_a_seed_only_as_requested() -> Result<()> {
    if real::skipped("an initramfs and no seed") {
        return Ok(());
    }
    let (cluster, mut client) = cluster("banner").await?;
    client.import_kernel("initrd", [b"070701".as_slice(), &[b'0'; 506]].concat()).await?;
    let disk = Call::new(hyper::Method::POST, "/v1/images?name=disk&kind=raw-disk").bytes(vec![1; 4096]);
    client.call::<holm_api::Image>(disk).await?;
    for (name, initramfs, no_seed) in [("plain", None, false), ("existing", Some("initrd"), true)] {
        let body = json!({
            "name": name, "image": "disk", "kernel": "guest", "initramfs": initramfs, "no_seed": no_seed, "memory_mib": 64,
            "password_hash": format!("$6$salt${}", "a".repeat(86)),
        });
        let id = client.post::<Vm>("/v1/vms", body).await?.id;
        client.wait_status(name, VmStatus::Active, LIMIT).await?;
        let home = cluster.daemons[0].vm_root().join(id.to_string());
        let spec = std::fs::read_to_string(home.join("spec.json"))?;
        let uses = |file: &str| spec.contains(home.join(file).to_str().expect("the path is text"));
        assert_eq!((uses("initramfs"), uses("seed.img")), (initramfs.is_some(), !no_seed), "{spec}");
    }

    // The files of a VM that has lost its record show these options.
    let id = client.get::<Vm>("/v1/vms/existing").await?.id;
    let (home, aside) =
        (cluster.daemons[0].vm_root().join(id.to_string()), cluster.daemons[0].dir().join("aside"));
    client.post::<Vm>("/v1/vms/existing/stop", json!({"force": true})).await?;
    client.wait_status("existing", VmStatus::Shutoff, LIMIT).await?;
    assert!(std::process::Command::new("cp").arg("-a").args([&home, &aside]).status()?.success());
    client.delete_vm("existing", LIMIT).await?;
    let lists = async |path: &str, text: &str| {
        let list = cluster.daemons[0].client().get::<Value>(path).await?;
        Ok(list.to_string().contains(text).then_some(()))
    };
    wait_for("the files in the trash", LIMIT, || lists("/v1/trash", "stored")).await?;
    std::fs::rename(&aside, &home)?;
    wait_for("the orphan", LIMIT, || lists("/v1/orphans", "existing")).await?;
    let adopt = format!("/v1/orphans/{id}/adopt");
    client.import_kernel("other", [b"070701".as_slice(), &[b'0'; 1018]].concat()).await?;
    let refused = client.post::<Value>(&adopt, json!({"image": "disk", "initramfs": "other"})).await;
    assert!(format!("{:#}", refused.expect_err("it had another one")).contains("not the file"));
    client.post::<Value>(&adopt, json!({"image": "disk"})).await?;
    let vm = client.get::<Vm>("/v1/vms/existing").await?;
    assert_eq!(Vec::from_iter(vm.images().map(|image| &image.name)), ["disk", "guest", "initrd"]);
    assert!(vm.no_seed);
    end(cluster, client).await
}
