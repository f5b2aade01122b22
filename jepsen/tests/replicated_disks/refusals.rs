//! Requests for two copies that the cluster cannot fulfil.

use anyhow::Result;

use crate::shop::{CREATE, Shop};

const MODULES: &str = "/lib/modules/$(uname -r)/modules.dep";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: boots several hosts"]
async fn impossible_copies_are_refused_with_the_reason() -> Result<()> {
    let Some(shop) = Shop::without_vm(2).await? else { return Ok(()) };
    let (two, host) = (format!("{CREATE} --copies 2"), &shop.0.hosts[1]);
    assert!(shop.refusal(&format!("{CREATE} --copies 3")).await?.contains("between only two nodes"));
    assert!(shop.refusal(&two.replace("1G", "50G")).await?.contains("a copy needs 50 GiB"));

    // The kernel of this host has no DRBD module.
    host.run(&format!("grep -v drbd {MODULES} >/run/modules; mount -n --bind /run/modules {MODULES}"))
        .await?;
    shop.until_printed("check", "apt install linux-modules-extra").await?;
    assert!(shop.refusal(&two).await?.contains("the running kernel has no DRBD module"));
    shop.holm(&format!("vm create plain --image guest --memory 64M --disk 1G --node {}", host.name)).await?;
    shop.holm("vm delete plain").await?;

    host.run(&format!("umount -n {MODULES}; modprobe drbd")).await?;
    host.run("drbdsetup new-resource mail; drbdsetup new-minor mail 0 0").await?;
    shop.until_printed("check", "for the resource `mail`").await?;
    assert!(shop.refusal(&two).await?.contains("other software uses DRBD"));
    let untouched = host.run("cat /sys/module/drbd/parameters/usermode_helper; drbdsetup role 0").await?;
    assert_eq!(untouched, "/sbin/drbdadm\nUnconfigured\n");
    host.run("drbdsetup down mail").await?;

    shop.holm("node remove witness").await?;
    assert!(shop.refusal(&two).await?.contains("at least 3 nodes, and the cluster has 2"));
    assert_eq!(shop.holm("vm list -o json").await?.trim(), "[]");
    Ok(())
}
