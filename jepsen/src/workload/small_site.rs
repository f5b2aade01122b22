//! A closed cell with one stand-in guest, and an administrator who only has its closed top.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use serde_json::json;

use super::disks::Cli;
use super::partial::OPTIONS;
use super::partial::webhook::Webhook;
use crate::harness::binary;
use crate::harness::client::Call;
use crate::harness::netns::in_namespace;
use crate::history::small_site::{Fault, Observation, Phase, VM};
use crate::history::witness::Witness;
use crate::nemesis::small_site::{SUBNET, Site, TOP, TOP_PRIVATE, TOP_PUBLIC};

const PAUSE: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(120);

pub struct Administrator {
    top: Cli,
    webhook: Webhook,
    witness: Witness,
}

impl Administrator {
    /// Forms both clusters. If the cell cannot join through the port forward, that is added to `refusals`, and it gets a direct route.
    ///
    /// # Errors
    /// If another command fails.
    pub async fn set_up(site: &mut Site, refusals: &mut Vec<String>) -> Result<Self> {
        let listener = in_namespace(site.network().path(TOP), || Ok(TcpListener::bind("127.0.0.1:0")?))?;
        let (webhook, witness) = (Webhook::serve(listener)?, Witness::create(site.cluster.scratch.path())?);
        let (top, cell) = (cli(site, TOP)?, cli(site, 0)?);
        add(site, TOP, &format!("init --cluster top --address {TOP_PRIVATE}")).await?;
        add(site, 0, &format!("init --cluster shop --address {SUBNET}.1")).await?;
        if site.fault.machines() > 1 {
            add(site, 1, &format!("join {} --address {SUBNET}.2", holm(&cell, "node token create").await?))
                .await?;
        }
        let mut client = site.cluster.daemons[0].client();
        let inventory = json!({"inventory": {"DISK_GB": {"reserved": 0, "allocation_ratio": 100}}});
        client.raw(Call::patch("/v1/nodes/n1", &inventory)).await?;
        client.import_kernel("guest", site.cluster.test_guest("banner")?).await?;
        holm(&cell, &format!("network create lan --device br0 --subnet {SUBNET}.0/24 --range {SUBNET}.100-{SUBNET}.150 --gateway {SUBNET}.4")).await?;
        let create =
            format!("vm create {VM} --image guest --network lan --memory 64M --disk 1G --node n1 --cmdline");
        let cmdline = format!("stand-in.witness={} {OPTIONS}", witness.path().display());
        cell.run(&Vec::from_iter(create.split(' ').chain([&*cmdline]))).await.map_err(|it| anyhow!(it))?;
        holm(&cell, "alert policy set --delay 1s").await?;
        holm(&top, &format!("cell standby {TOP_PUBLIC}")).await?;
        let join = format!("cell join {}", holm(&top, "cell token create").await?);
        if let Err(error) = holm(&cell, &join).await {
            refusals.push(format!("the cell cannot join a top behind NAT: {}", error.root_cause()));
            site.network().shell(TOP, "nft delete table ip private")?;
            holm(&cell, &join).await?;
        }
        until(&top, &format!("vm show {VM}@shop")).await?;
        // A warning then needs 40 seconds, which is longer than the time between two dropouts.
        let delay_s = if site.fault == Fault::Dropouts { 5 } else { 1 };
        holm(&top, &format!("alert policy set --delay {delay_s}s --group 1s")).await?;
        holm(&top, &format!("alert target create pager --webhook {}", webhook.url)).await?;
        Ok(Self { top, webhook, witness })
    }

    /// # Errors
    /// If the witness cannot be read.
    pub async fn observe(
        &mut self,
        site: &Site,
        phase: Phase,
        began: Instant,
        with_commands: bool,
    ) -> Result<Observation> {
        let before = self.witness.stints()?.to_vec();
        tokio::time::sleep(PAUSE).await;
        let command_error =
            if with_commands { self.change_and_read().await.err().map(|it| format!("{it:#}")) } else { None };
        Ok(Observation {
            phase,
            after_ms: began.elapsed().as_millis().try_into()?,
            vmms: (0..TOP).flat_map(|it| site.cluster.vmms_of(it)).filter(|(_, vmm)| vmm.is_alive()).count(),
            has_written: self.witness.stints()?.iter().any(|it| it.synced.is_some() && !before.contains(it)),
            command_error,
            alerts: self.webhook.firing(),
            raised: self.webhook.raised(),
        })
    }

    /// Both directions carry more than one full packet.
    async fn change_and_read(&self) -> Result<()> {
        let text = uuid::Uuid::new_v4().simple().to_string().repeat(31);
        holm(&self.top, &format!("vm set {VM}@shop --description {text}")).await?;
        let shown = holm(&self.top, &format!("--in-cell shop vm show {VM} -o json")).await?;
        shown.contains(&text).then_some(()).context("the change has not reached the cell")
    }

    /// Runs the commands that the top advises, as they are printed.
    ///
    /// # Errors
    /// If the advice is missing, or keeps failing.
    pub async fn repair(&self, fault: Fault) -> Result<()> {
        let (top, alerts) =
            (&self.top, String::from_iter(self.webhook.firing().into_iter().map(|it| it.message)));
        match fault {
            Fault::NewCard => until(top, advice(&alerts, "cell node confirm-hardware")?).await?,
            Fault::LostMachine => {
                let plan = until(top, advice(&alerts, "cell node recover")?).await?;
                until(top, advice(&plan, "cell node recover")?).await?;
                until(top, "--in-cell shop node remove n2 --confirm-node-off").await?
            }
            Fault::NewRouter | Fault::Dropouts | Fault::TakenAddress => {
                let check = until_printed(top, "--in-cell shop check", "network set").await?;
                until(top, advice(&check, "--in-cell shop network set")?).await?;
                let check = until_printed(top, "--in-cell shop check", "vm reboot").await?;
                until(top, &format!("{} --hard", advice(&check, "--in-cell shop vm reboot")?)).await?
            }
            _ => return Ok(()),
        };
        Ok(())
    }
}

/// The command in `text` that begins with these words.
fn advice<'a>(text: &'a str, words: &str) -> Result<&'a str> {
    let mut commands = text.split(['`', '\n']).filter_map(|it| it.trim().strip_prefix("holm "));
    commands.find(|it| it.starts_with(words)).with_context(|| format!("`{words}` is not advised in: {text}"))
}

fn cli(site: &Site, node: usize) -> Result<Cli> {
    Ok(Cli {
        program: binary::holm()?,
        endpoints: format!("unix:{}", site.cluster.daemons[node].run_dir().join("api.sock").display()),
    })
}

async fn add(site: &mut Site, node: usize, line: &str) -> Result<()> {
    let daemon = &site.cluster.daemons[node];
    daemon
        .say(&Vec::from_iter(line.split_whitespace().chain(["--name", &daemon.name]).map(str::to_owned)))?;
    site.start(node)?;
    site.cluster.wait_ready(node).await.map(drop)
}

async fn holm(cli: &Cli, line: &str) -> Result<String> {
    let output = cli.output(&Vec::from_iter(line.split_whitespace())).await;
    output.map_err(|error| anyhow!(error).context(format!("holm {line:.40}")))
}

async fn until(cli: &Cli, line: &str) -> Result<String> {
    let began = Instant::now();
    loop {
        match holm(cli, line).await {
            Err(_) if began.elapsed() < PATIENCE => tokio::time::sleep(PAUSE).await,
            ended => return ended,
        }
    }
}

/// The output of a command that may fail, once it has these words.
async fn until_printed(cli: &Cli, line: &str, words: &str) -> Result<String> {
    let (began, mut command) = (Instant::now(), tokio::process::Command::new(&cli.program));
    command.args(line.split(' ')).env("HOLM_ENDPOINTS", &cli.endpoints);
    loop {
        let printed = String::from_utf8(command.output().await?.stdout)?;
        if printed.contains(words) || began.elapsed() >= PATIENCE {
            return Ok(printed);
        }
        tokio::time::sleep(PAUSE).await;
    }
}
