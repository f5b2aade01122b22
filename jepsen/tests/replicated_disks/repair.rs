//! Failed disks, replaced nodes and the loss of the majority.

use anyhow::Result;
use holm_jepsen::harness::uml::VM_ROOT;
use holm_jepsen::harness::wait::wait_for;

use crate::shop::{CREATE, LIMIT, Shop, only};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
async fn vm_leaves_a_disk_to_which_nothing_can_be_written() -> Result<()> {
    let Some(shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    shop.0.hosts[first].fail_disk().await?;
    shop.write_disk(&vm, "late").await?;
    let has_moved = || async {
        let record = shop.get("vms/db").await?;
        Ok((record["status"] == "ACTIVE" && record["node"] == shop.0.hosts[1 - first].name.as_str())
            .then_some(()))
    };
    wait_for("the VM to run on its other copy", LIMIT, has_moved).await?;
    assert_eq!(shop.read_disk(1 - first, &vm).await?, "late");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
async fn reset_host_joins_again_and_gets_a_new_copy() -> Result<()> {
    let Some(shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    let (kept, reset) = (&shop.0.hosts[first], &shop.0.hosts[1 - first]);
    reset.kill_daemon().await?;
    shop.until("degraded").await?;
    kept.run(&format!("holm node remove {} --confirm-node-off", reset.name)).await?;
    reset.run(&format!("holmd reset --confirm {} --delete-disks", reset.name)).await?;
    assert_eq!(reset.run("drbdsetup show all; losetup --list").await?, "");
    shop.write_disk(&vm, "alone").await?;

    let (seed, address) = (kept.address, reset.address);
    reset.run(&format!("holmd join --seed {seed}:7461 --name spare --address {address} --insecure")).await?;
    reset.start_daemon().await?;
    shop.0.wait_whole().await?;
    shop.reserve_nothing("spare").await?;
    shop.until("protected").await?;
    assert_eq!(shop.words(&format!("copies/{vm}/root.img")).await?, ["alone", "alone"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
async fn vm_stays_off_after_a_recovery_until_a_copy_is_chosen() -> Result<()> {
    let Some(mut shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    shop.write_disk(&vm, "flushed").await?;
    shop.0.isolate(1 - first)?;
    shop.0.power_off(&[first])?;
    let (lost, survivor) = (&shop.0.hosts[first].name, &shop.0.hosts[1 - first]);
    let recovered =
        survivor.run(&format!("holmd recover --confirm-node-off {lost} --confirm-node-off witness")).await?;
    assert!(recovered.contains("holm vm copies keep"), "{recovered}");
    shop.until_printed("vm copies show db", "in doubt").await?;
    assert!(!survivor.run("cat /proc/drbd").await?.contains("ro:Primary"));

    shop.holm(&format!("node remove {lost} --confirm-node-off")).await?;
    shop.holm("node remove witness --confirm-node-off").await?;
    shop.holm(&format!("vm copies keep db --node {} --accept-data-loss", survivor.name)).await?;
    shop.until_printed("vm list", "ACTIVE").await?;
    assert_eq!(shop.read_disk(1 - first, &vm).await?, "flushed");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
async fn third_host_replaces_a_copy_that_stays_away() -> Result<()> {
    let Some(mut shop) = Shop::without_vm(3).await? else { return Ok(()) };
    shop.holm("cluster policy set --replace-copy-after 10s").await?;
    shop.holm(&format!("{CREATE} --copies 2")).await?;
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    let file = format!("copies/{vm}/root.img");
    shop.write_disk(&vm, "kept").await?;
    let words = shop.words(&file).await?;
    let second = (0..3).find(|host| *host != first && words[*host] == "kept").expect("a second copy");

    shop.0.power_off(&[second])?;
    shop.until("degraded").await?;
    shop.until("protected").await?;
    shop.0.power_on(&[second]).await?;
    let mut expected = ["kept"; 3];
    expected[second] = "none";
    shop.until_words(&file, expected).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
async fn repair_after_a_verification_keeps_the_blocks_that_it_overwrites() -> Result<()> {
    let Some(shop) = Shop::start("--copies 2").await? else { return Ok(()) };
    let (vm, first) = (shop.id("vms/db").await?, shop.primary().await?);
    let file = format!("copies/{vm}/root.img");
    shop.holm("cluster policy set --resync-bandwidth 1G").await?;
    shop.write_disk(&vm, "good").await?;
    shop.write(first, &format!("{VM_ROOT}/{file}"), "damaged").await?;

    let report = shop.refusal("vm copies verify db").await?;
    shop.until_words(&file, ["damaged"; 2]).await?;
    assert_eq!(shop.words(&format!("copies/{vm}/overwritten/*.blocks")).await?, only(1 - first, "good"));
    let list = shop.0.hosts[1 - first].run(&format!("cat {VM_ROOT}/copies/{vm}/overwritten/*.txt")).await?;
    assert_eq!(list.trim(), "36864 4096");
    assert!(report.contains(&format!("copies/{vm}/overwritten")), "{report}");
    shop.until("protected").await?;
    shop.holm("vm delete db --purge").await?;
    shop.until_words(&format!("copies/{vm}/overwritten/*.blocks"), ["none"; 2]).await
}
