//! The operations that install a release, and so need hosts with a service manager. The release's own script holds them.

use std::fs;
use std::process::{Command, Stdio};

use holm_api::operation::OperationKind;
use holm_testing::until_some;
use serde_json::Value;

use super::Victim;
use super::site::Process;
use crate::cluster::noise;
use crate::hosts::publisher::Publisher;
use crate::hosts::site::{Site, until_equal, upgrade_to};
use crate::hosts::spares::add_spare;

const RELEASE: &str = "9.1.0";
const VOTERS: usize = 3;

pub fn case(kind: OperationKind) -> Option<fn(Victim)> {
    match kind {
        OperationKind::Upgrade => Some(upgrade),
        OperationKind::Adoption => Some(adoption),
        _ => None,
    }
}

/// The victim dies during the trial of the first node.
fn upgrade(victim: Victim) {
    let Some((publisher, mut site)) = prepare("run") else { return };
    site.good("vm create db --image disk --memory 64M --disk 1G");
    let guest =
        |site: &Site| site.read("vm show db").map(|vm| ["status", "node", "run"].map(|it| vm[it].clone()));
    let before = guest(&site);
    interrupt(&publisher, &mut site, OperationKind::Upgrade, &upgrade_to(RELEASE), victim);
    site.until_release(RELEASE);
    until_equal(&before, || guest(&site));
}

/// The victim dies before the spare joins, and the adoption ends without it.
fn adoption(victim: Victim) {
    let Some((publisher, mut site)) = prepare("join") else { return };
    site.add_node("");
    site.good("vm create db --image disk --memory 64M --disk 1G --node n4");
    site.good("access close");
    site.hosts[3].stop();
    let (address, code) = add_spare(&mut site);
    site.until_node("n4", false);
    let line = format!(
        "node adopt {code} --replace n4 --address {address} --confirm-node-off --release {RELEASE}.tar.zst"
    );
    let ended = interrupt(&publisher, &mut site, OperationKind::Adoption, &line, victim);
    assert_eq!(ended["result"]["args"]["vms"], "db", "{ended}");
    assert_eq!(site.until_node("n4", true)["peer_addr"], site.hosts[4].addresses.peer.to_string());
    assert_eq!(site.json("vm show db")["requested_node"], "n4");
}

/// The release's `holmd VERB` waits while the file `hold` exists.
fn prepare(verb: &str) -> Option<(Publisher, Site)> {
    let publisher = Publisher::new("interruptions on supervised hosts")?;
    let dir = publisher.dir().display();
    let script =
        format!(r#"while [ "$1" = {verb} ] && [ -e '{dir}/hold' ]; do touch '{dir}/held'; sleep 0.1; done"#);
    publisher.release_with(RELEASE, &script, 0);
    fs::write(publisher.path("hold"), "").unwrap();
    fs::write(publisher.path("disk.raw"), noise(64 << 10)).unwrap();
    let site = Site::new(&publisher, VOTERS);
    site.good("image import @/disk.raw --name disk");
    Some((publisher, site))
}

/// Returns the operation, which must succeed.
fn interrupt(
    publisher: &Publisher,
    site: &mut Site,
    kind: OperationKind,
    line: &str,
    victim: Victim,
) -> Value {
    let sockets = Vec::from_iter(site.hosts.iter().map(|host| host.path("run/holm/api.sock")));
    let holm = |node: usize, line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holm"));
        command.args(line.replace("@/", "").split(' ')).current_dir(publisher.dir()).env_clear();
        command.env("HOME", publisher.dir()).env("HOLM_SOCKET", &sockets[node]);
        command
    };
    let leader = until_some("there is a leader", || {
        let status = site.read("cluster status")?;
        (0..VOTERS).find(|at| status["leader"]["name"] == format!("n{}", at + 1))
    });
    // The remaining voter has the first turn of an upgrade.
    let serving = if leader == 2 { 1 } else { 2 };
    let observer = VOTERS - leader - serving;
    let mut client = Process::start(holm(serving, line).stderr(Stdio::piped()));
    until_some("the operation is held", || {
        client.assert_running();
        publisher.path("held").exists().then_some(())
    });
    let mut killed = match victim {
        Victim::Client => None,
        Victim::ServingNode => Some(serving),
        Victim::Leader => Some(leader),
    };
    match killed {
        Some(node) => site.hosts[node].stop(),
        None => client.kill(),
    }
    fs::remove_file(publisher.path("hold")).unwrap();
    if let Some(node) = killed.take_if(|_| kind == OperationKind::Upgrade) {
        site.hosts[node].start();
    }
    let ended = until_some("the operation has ended", || {
        let listed = holm(observer, "operation list -o json").output().unwrap();
        let all: Vec<Value> = serde_json::from_slice(&listed.stdout).ok()?;
        all.into_iter().find(|it| it["kind"] == kind.as_str() && it["state"] != "running")
    });
    assert_eq!(ended["state"], "succeeded", "{ended}");
    if let Some(node) = killed {
        site.hosts[node].start();
    }
    ended
}
