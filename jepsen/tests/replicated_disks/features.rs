//! Volumes, snapshots, backups and the number of copies.

use anyhow::Result;
use holm_jepsen::harness::uml::VM_ROOT;
use holm_jepsen::harness::wait::wait_for;

use crate::shop::{LIMIT, Shop, only};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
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
    wait_for("the VM to fail over", LIMIT, runs).await?;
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
#[ignore = "slow: boots several hosts"]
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
#[ignore = "slow: boots several hosts"]
async fn restored_backup_reaches_both_copies() -> Result<()> {
    let Some(shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    let vm = shop.id("vms/db").await?;
    shop.write_disk(&vm, "saved").await?;
    std::fs::create_dir(shop.0.hosts[0].dir().join("backups"))?;
    std::fs::write(shop.0.hosts[0].dir().join("passphrase"), "a passphrase")?;
    shop.holm("vm backup db --to /run/host/backups --passphrase-file /run/host/passphrase").await?;
    shop.write_disk(&vm, "later").await?;

    shop.holm("vm stop db").await?;
    shop.holm("vm restore /run/host/backups/db --replace-disk --passphrase-file /run/host/passphrase")
        .await?;
    shop.holm("vm start db").await?;
    shop.until("protected").await?;
    assert_eq!(shop.words(&format!("copies/{vm}/root.img")).await?, ["saved", "saved"]);

    shop.holm("vm delete db").await?;
    shop.holm("vm restore /run/host/backups/db --passphrase-file /run/host/passphrase").await?;
    shop.until("protected").await?;
    let file = format!("copies/{}/root.img", shop.id("vms/db").await?);
    assert_eq!(shop.words(&file).await?, ["saved", "saved"]);
    Ok(())
}
