//! The features of a VM with two copies, through the CLI and on real DRBD. The `copies` run covers faults.

use std::time::Duration;

use anyhow::{Context, Result};
use holm_jepsen::harness::client::Call;
use holm_jepsen::harness::site::Site;
use holm_jepsen::harness::uml::{self, VM_ROOT};
use holm_jepsen::harness::wait::wait_patiently;
use holm_jepsen::harness::{Scratch, binary};
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(180);

/// Two hosts and a witness, and the VM `db`.
struct Shop(Site);

impl Shop {
    async fn start(options: &str) -> Result<Option<Self>> {
        if let Some(reason) = uml::missing() {
            println!("SKIPPED: replicated_disks: {reason}");
            return Ok(None);
        }
        let scratch = Scratch::new()?;
        let reports = scratch.path().join("reports");
        std::fs::write(&reports, "")?;
        let cli = scratch.path().join("bin/holm");
        let shop = Self(Site::start(scratch, 2, &reports).await?);
        binary::copy(&binary::holmd()?.with_file_name("holm"), &cli)?;
        shop.0.hosts[0].run("holmd test-guest --variant banner /run/guest.elf").await?;
        let all_free = json!({"inventory": {"DISK_GB": {"reserved": 0}, "MEMORY_MB": {"reserved": 0}, "VCPU": {"reserved": 0}}});
        for host in &shop.0.hosts {
            shop.0.client().raw(Call::patch(format!("/v1/nodes/{}", host.name), &all_free)).await?;
        }
        shop.holm("cluster policy set --resync-bandwidth 1G").await?;
        shop.holm("image import /run/guest.elf --name guest --kind kernel").await?;
        shop.holm(&format!("vm create db --image guest --memory 64M --disk 1G {options}")).await?;
        Ok(Some(shop))
    }

    async fn holm(&self, words: &str) -> Result<String> {
        let host = self.0.hosts.iter().find(|host| host.has_power()).context("a host is on")?;
        host.run(&format!("holm {words} 2>&1")).await
    }

    async fn get(&self, path: &str) -> Result<Value> {
        self.0.client().get(&format!("/v1/{path}")).await
    }

    async fn id(&self, path: &str) -> Result<String> {
        Ok(self.get(path).await?["id"].as_str().context("an id")?.to_owned())
    }

    async fn until(&self, state: &str) -> Result<()> {
        let is_reached =
            || async { Ok((self.get("vms/db").await?["replication"]["state"] == state).then_some(())) };
        wait_patiently(&format!("the VM to be {state}"), LIMIT, is_reached).await
    }

    /// The index of the VM's host.
    async fn primary(&self) -> Result<usize> {
        let vm = self.get("vms/db").await?;
        self.0.hosts.iter().position(|host| vm["node"] == host.name.as_str()).context("the VM has a node")
    }

    async fn write(&self, host: usize, path: &str, word: &str) -> Result<()> {
        let script = format!(
            "echo {word} | dd of={path} bs=4k seek=9 conv=sync,notrunc,fsync oflag=direct status=none"
        );
        self.0.hosts[host].run(&script).await.map(drop)
    }

    /// Writes to a disk as the guest does.
    async fn write_disk(&self, disk: &str, word: &str) -> Result<()> {
        self.write(self.primary().await?, &format!("/dev/holm/{}/{disk}", self.id("vms/db").await?), word)
            .await
    }

    /// The word in this file below the VMs' directory on each host, or `none`.
    async fn words(&self, file: &str) -> Result<Vec<String>> {
        let read = "dd if=$1 bs=4k skip=9 count=1 iflag=direct status=none | tr -d '\\0\\n'";
        let script = format!("set -- {VM_ROOT}/{file}; if [ -e $1 ]; then {read}; else printf none; fi");
        futures::future::try_join_all(self.0.hosts.iter().map(|host| host.run(&script))).await
    }

    async fn until_words(&self, file: &str, expected: [&str; 2]) -> Result<()> {
        let has_words = || async { Ok((self.words(file).await? == expected).then_some(())) };
        wait_patiently(&format!("{file} to contain {expected:?}"), LIMIT, has_words).await
    }
}

/// `word` on the host `at`, and no file on the other one.
fn only(at: usize, word: &str) -> [&str; 2] {
    if at == 0 { [word, "none"] } else { ["none", word] }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: cargo test --workspace --test replicated_disks -- --ignored"]
async fn volumes_and_snapshots_follow_the_vm_to_its_other_copy() -> Result<()> {
    let Some(mut shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    shop.holm("volume create data --size 1G").await?;
    shop.holm("vm attach db data").await?;
    shop.until("protected").await?;
    let (vm, volume) = (shop.id("vms/db").await?, shop.id("volumes/data").await?);
    let (first, file) = (shop.primary().await?, format!("volumes/{volume}.img"));
    shop.write_disk(&volume, "before").await?;
    assert_eq!(shop.words(&file).await?, ["before", "before"]);

    shop.holm("snapshot create db").await?;
    shop.write_disk(&volume, "after").await?;
    shop.until_words(&format!("copies/{vm}/snapshots/*/{volume}.img"), ["before", "before"]).await?;
    shop.holm("vm resize db --disk 2G").await?;
    let sectors = shop.0.hosts[first].run(&format!("blockdev --getsz /dev/holm/{vm}/{vm}")).await?;
    assert_eq!(sectors.trim(), "4194304");

    shop.0.power_off(&[first])?;
    let runs = || async {
        let record = shop.get("vms/db").await?;
        Ok((record["status"] == "ACTIVE" && shop.primary().await? != first).then_some(()))
    };
    wait_patiently("the VM to fail over", LIMIT, runs).await?;
    shop.holm("snapshot restore db snap-1").await?;
    shop.0.power_on(&[first]).await?;
    shop.until("protected").await?;
    assert_eq!(shop.words(&file).await?, ["before", "before"]);

    shop.holm("vm detach db data").await?;
    shop.until_words(&file, only(1 - first, "before")).await?;
    shop.holm("vm delete db").await?;
    shop.until_words(&format!("copies/{vm}/root.img"), ["none", "none"]).await?;
    assert_eq!(shop.words(&file).await?, only(1 - first, "before"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: cargo test --workspace --test replicated_disks -- --ignored"]
async fn existing_vm_keeps_its_data_through_two_copies_a_blackout_and_one_copy() -> Result<()> {
    let Some(mut shop) = Shop::start("").await? else { return Ok(()) };
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    let (plain, copy) = (format!("{vm}/root.img"), format!("copies/{vm}/root.img"));
    shop.write(first, &format!("{VM_ROOT}/{plain}"), "old").await?;
    assert!(shop.holm("vm set db --copies 2").await?.contains("holm vm reboot db"));
    shop.holm("vm reboot db").await?;
    shop.until("protected").await?;
    assert_eq!(shop.words(&copy).await?, ["old", "old"]);

    shop.write_disk(&vm, "new").await?;
    shop.0.power_off(&[0, 1])?;
    shop.0.power_on(&[1 - first]).await?;
    shop.until("waiting").await?;
    let keep = format!("vm copies keep db --node {}", shop.0.hosts[1 - first].name);
    assert!(shop.holm(&keep).await.is_err(), "the choice needs consent");
    shop.holm(&format!("{keep} --accept-data-loss")).await?;
    shop.0.power_on(&[first]).await?;
    shop.until("protected").await?;
    assert_eq!(shop.words(&copy).await?, ["new", "new"]);

    shop.holm("vm set db --copies 1").await?;
    shop.until_words(&copy, only(1 - first, "new")).await?;
    shop.holm("vm reboot db").await?;
    assert_eq!(shop.words(&plain).await?, only(1 - first, "new"));
    assert_eq!(shop.words(&copy).await?, ["none", "none"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: cargo test --workspace --test replicated_disks -- --ignored"]
async fn vm_leaves_a_disk_to_which_nothing_can_be_written() -> Result<()> {
    let Some(shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    shop.0.hosts[first].fail_disk().await?;
    shop.write_disk(&vm, "late").await?;
    let has_moved = || async {
        let record = shop.get("vms/db").await?;
        Ok((record["status"] == "ACTIVE" && shop.primary().await? != first).then_some(()))
    };
    wait_patiently("the VM to run on its other copy", LIMIT, has_moved).await?;
    let read =
        format!("dd if=/dev/holm/{vm}/{vm} bs=4k skip=9 count=1 iflag=direct status=none | tr -d '\\0\\n'");
    assert_eq!(shop.0.hosts[1 - first].run(&read).await?, "late");
    Ok(())
}
