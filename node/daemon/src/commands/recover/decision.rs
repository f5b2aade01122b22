//! Carries out the decision of `holmd recover`, and waits for the daemon.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use holm_node_base::config::Config;
use holm_node_base::host::clock;
use holm_raft::generation::Superseded;
use holm_raft::generation::plan::{Deadline, Plan, Step};
use holm_raft::generation::rivals::Rivalry;
use holm_raft::generation::survey::survey;
use holm_raft::identity::{Generation, Identity};

/// Longest wait for the daemon to carry out a plan. A service manager may first have to start it again.
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);
const SOCKET_WAIT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(200);
const MEMBER_WAIT: Duration = Duration::from_secs(15);
const NOT_YET_A_MEMBER: &str = "This node has not rejoined yet, because the recovered cluster has not contacted it. It keeps waiting. \
    If it was removed there, it can only join as a new node, with `holmd reset` and `holmd join`. \
    It still has the disks of its VMs, which may be their only copies.";

/// The error of work that may still take effect.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unfinished(pub &'static str);

/// The result of the checks, which change nothing.
#[derive(Default)]
pub struct Decision {
    /// The generation that this node would end.
    pub ends: Option<Generation>,
    pub(super) plan: Option<Plan>,
    pub(super) is_written: bool,
    /// The meeting with another recovery that this decision ends. Without a plan, the other side is chosen.
    pub(super) settles: Option<Rivalry>,
    /// The text before the wait for the daemon.
    pub before: String,
    pub(super) after: Option<String>,
}

impl Decision {
    /// Lets the plan expire when the wait for the daemon ends.
    pub fn with_deadline(mut self) -> Result<Self> {
        if let Some(plan) = self.plan.as_mut().filter(|_| !self.is_written) {
            let boot_ns = clock::boot_ns() + RESTART_TIMEOUT.as_nanos() as u64;
            plan.deadline = Some(Deadline { boot: holm_vmm::host::boot_id()?, boot_ns });
        }
        Ok(self)
    }

    pub async fn carry_out(self, data_dir: &Path, print: &mut dyn FnMut(&str)) -> Result<()> {
        if let Some(plan) = self.plan.as_ref().filter(|_| !self.is_written) {
            self.settles.iter().try_for_each(|rivalry| rivalry.keep(plan, data_dir))?;
            plan.write(data_dir)?;
        }
        print(&self.before);
        let plan = match (self.plan, &self.settles) {
            (None, Some(rivalry)) => Some(yield_to_rival(rivalry, data_dir).await?),
            (plan, _) => plan,
        };
        if let Some(plan) = plan {
            finish(data_dir, &plan).await?;
            let is_done = !matches!(plan.step, Step::Follow) || is_member(data_dir).await?;
            print(if is_done { "Done." } else { NOT_YET_A_MEMBER });
        }
        self.after.iter().for_each(|text| print(text));
        Ok(())
    }
}

/// Waits until the daemon has carried out the plan.
async fn finish(data_dir: &Path, plan: &Plan) -> Result<()> {
    let addr = &Config::read(data_dir)?.peer.advertised();
    let begun = Instant::now();
    while begun.elapsed() < RESTART_TIMEOUT {
        let own = survey(data_dir, addr).await.ok().flatten().map(|found| found.own.generation);
        if own == Some(plan.generation) {
            return await_socket(data_dir).await;
        }
        tokio::time::sleep(PAUSE).await;
    }
    match Plan::read(data_dir)? {
        _ if plan.deadline.is_some() => bail!(Unfinished(
            "holmd has not finished the recovery in time, and cancels it unless it has begun"
        )),
        Some(_) => {
            bail!(
                "the daemon is not running. The recovery continues when you start it with `systemctl start holmd`"
            )
        }
        None => {
            bail!("the daemon does not respond at {addr} yet. To find the reason, run `journalctl -u holmd`")
        }
    }
}

/// Waits for a state that contains this node. A node that follows begins without one, so it cannot know that it was removed.
async fn is_member(data_dir: &Path) -> Result<bool> {
    let (addr, begun) = (&Config::read(data_dir)?.peer.advertised(), Instant::now());
    while begun.elapsed() < MEMBER_WAIT {
        let own = survey(data_dir, addr).await.ok().flatten().map(|found| found.own);
        if own.is_some_and(|own| own.members.iter().any(|it| it.node == own.node)) {
            return Ok(true);
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(false)
}

/// Waits until `holm` can reach the restarted daemon, which opens its socket shortly after its peer service. A daemon that was
/// started with `--run-dir` has the socket elsewhere, so the wait is short.
async fn await_socket(data_dir: &Path) -> Result<()> {
    let (socket, begun) = (Config::read(data_dir)?.run_dir.join("api.sock"), Instant::now());
    while tokio::net::UnixStream::connect(&socket).await.is_err() && begun.elapsed() < SOCKET_WAIT {
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

/// Shows the choice to the rival, and waits until this node's daemon follows the generation that the rival then opens.
async fn yield_to_rival(rivalry: &Rivalry, data_dir: &Path) -> Result<Plan> {
    rivalry.write(data_dir)?;
    let begun = Instant::now();
    while begun.elapsed() < RESTART_TIMEOUT {
        let generation = Identity::load(data_dir)?.generation();
        if generation != rivalry.own {
            return Ok(Plan::follow(generation));
        }
        if let Some(superseded) = Superseded::remembered(data_dir)? {
            bail!("{superseded}");
        }
        tokio::time::sleep(PAUSE).await;
    }
    Rivalry { choice: None, ..rivalry.clone() }.write(data_dir)?;
    bail!(
        "node `{}` has not taken over in time. Install this release there, and run `holmd recover --keep` on it",
        rivalry.rival.name
    )
}
