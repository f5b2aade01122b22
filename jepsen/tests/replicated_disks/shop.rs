//! The cluster of these tests.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use holm_jepsen::harness::client::Call;
use holm_jepsen::harness::site::Site;
use holm_jepsen::harness::uml::{self, VM_ROOT};
use holm_jepsen::harness::wait::wait_for;
use holm_jepsen::harness::{Scratch, binary};
use holm_testing::skip;
use serde_json::{Value, json};
use tokio::sync::{Mutex, MutexGuard};

pub const LIMIT: Duration = Duration::from_secs(180);
pub const CREATE: &str = "vm create db --image guest --memory 64M --disk 1G";
/// Prints the word that [`Shop::write`] has put into the file `$1`.
const READ: &str = "dd if=$1 bs=4k skip=9 count=1 iflag=direct status=none | tr -d '\\0\\n'";

/// The tests take turns, because the hosts lose their leases on a busy machine.
static TURN: Mutex<()> = Mutex::const_new(());

/// Hosts and a witness, and usually the VM `db`.
pub struct Shop(
    pub Site,
    #[allow(dead_code, reason = "held until the hosts have ended")] MutexGuard<'static, ()>,
);

impl Shop {
    pub async fn start(options: &str) -> Result<Option<Self>> {
        let Some(shop) = Self::without_vm(2).await? else { return Ok(None) };
        shop.holm(&format!("{CREATE} {options}")).await?;
        Ok(Some(shop))
    }

    pub async fn without_vm(hosts: usize) -> Result<Option<Self>> {
        if let Some(reason) = uml::missing() {
            skip("replicated_disks", reason);
            return Ok(None);
        }
        let turn = TURN.lock().await;
        let scratch = Scratch::new()?;
        let reports = scratch.path().join("reports");
        std::fs::write(&reports, "")?;
        let cli = scratch.path().join("bin/holm");
        let shop = Self(Site::start(scratch, hosts, &reports).await?, turn);
        binary::copy(&binary::holmd()?.with_file_name("holm"), &cli)?;
        shop.0.hosts[0].run("holmd test-guest --variant banner /run/guest.elf").await?;
        for host in &shop.0.hosts {
            shop.reserve_nothing(&host.name).await?;
        }
        shop.holm("cluster policy set --resync-bandwidth 1G").await?;
        shop.holm("image import /run/guest.elf --name guest --kind kernel").await?;
        Ok(Some(shop))
    }

    /// The hosts are smaller than the default reserves.
    pub async fn reserve_nothing(&self, node: &str) -> Result<()> {
        let none = json!({"reserved": 0});
        let all_free = json!({"inventory": {"DISK_GB": none, "MEMORY_MB": none, "VCPU": none}});
        self.0.client().raw(Call::patch(format!("/v1/nodes/{node}"), &all_free)).await?;
        Ok(())
    }

    pub async fn holm(&self, words: &str) -> Result<String> {
        let host = self.0.hosts.iter().find(|host| host.has_power()).context("a host is on")?;
        host.run(&format!("holm {words} 2>&1")).await
    }

    /// The output of a command that must fail.
    pub async fn refusal(&self, words: &str) -> Result<String> {
        let host = self.0.hosts.iter().find(|host| host.has_power()).context("a host is on")?;
        let output = host.run(&format!("! holm {words} 2>&1")).await?;
        println!("$ holm {words}\n{output}");
        Ok(output)
    }

    /// Waits until the output of a command contains `text`, whatever its exit code.
    pub async fn until_printed(&self, words: &str, text: &str) -> Result<String> {
        let has_text = || async {
            let output = self.holm(&format!("{words} 2>&1 || true")).await?;
            ensure!(output.contains(text), "it printed {output}");
            Ok(Some(output))
        };
        let output = wait_for(&format!("`holm {words}` to print {text:?}"), LIMIT, has_text).await?;
        println!("$ holm {words}\n{output}");
        Ok(output)
    }

    pub async fn get(&self, path: &str) -> Result<Value> {
        self.0.client().get(&format!("/v1/{path}")).await
    }

    pub async fn id(&self, path: &str) -> Result<String> {
        Ok(self.get(path).await?["id"].as_str().context("an id")?.to_owned())
    }

    pub async fn until(&self, state: &str) -> Result<()> {
        let is_reached = || async {
            let replication = &self.get("vms/db").await?["replication"];
            ensure!(replication["state"] == state, "its copies are {replication}");
            Ok(Some(()))
        };
        wait_for(&format!("the VM to be {state}"), LIMIT, is_reached).await
    }

    /// The index of the VM's host.
    pub async fn primary(&self) -> Result<usize> {
        let vm = self.get("vms/db").await?;
        self.0.hosts.iter().position(|host| vm["node"] == host.name.as_str()).context("the VM has a node")
    }

    pub async fn write(&self, host: usize, path: &str, word: &str) -> Result<()> {
        let script = format!(
            "echo {word} | dd of={path} bs=4k seek=9 conv=sync,notrunc,fsync oflag=direct status=none"
        );
        self.0.hosts[host].run(&script).await.map(drop)
    }

    /// Writes to a disk as the guest does.
    pub async fn write_disk(&self, disk: &str, word: &str) -> Result<()> {
        self.write(self.primary().await?, &format!("/dev/holm/{}/{disk}", self.id("vms/db").await?), word)
            .await
    }

    /// Reads the root disk of `vm` as the guest does.
    pub async fn read_disk(&self, host: usize, vm: &str) -> Result<String> {
        self.0.hosts[host].run(&format!("set -- /dev/holm/{vm}/{vm}; {READ}")).await
    }

    /// The word in this file below the VMs' directory on each host, or `none`.
    pub async fn words(&self, file: &str) -> Result<Vec<String>> {
        let script = format!("set -- {VM_ROOT}/{file}; if [ -e $1 ]; then {READ}; else printf none; fi");
        futures::future::try_join_all(self.0.hosts.iter().map(|host| host.run(&script))).await
    }

    pub async fn until_words<const N: usize>(&self, file: &str, expected: [&str; N]) -> Result<()> {
        let has_words = || async { Ok((self.words(file).await? == expected).then_some(())) };
        wait_for(&format!("{file} to contain {expected:?}"), LIMIT, has_words).await
    }
}

/// `word` on the host `at`, and no file on the other one.
pub fn only(at: usize, word: &str) -> [&str; 2] {
    if at == 0 { [word, "none"] } else { ["none", word] }
}
