//! `holm dev up`: makes missing nodes, starts stopped ones, and returns when the cluster accepts requests. Repeating it
//! is harmless; a larger `--nodes` adds nodes.

use std::collections::BTreeSet;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};

use holm_api::{ListQuery, Node};
use tokio::time::sleep;

use super::lock::Lock;
use super::record::{DevCluster, DevNode};
use super::{daemon, directory, hypervisor, print_for_people, run_dir};
use crate::args::dev::Up;
use crate::client::health;
use crate::error::Error;
use crate::output::{Output, text};
use crate::progress::Progress;

/// Number of nodes of a new cluster.
const NODES: usize = 3;
/// Ports to choose from: below those that the kernel gives to outgoing connections.
const PORTS: std::ops::Range<u16> = 17_460..32_000;
/// Time limit for a node to be ready, and for the cluster to be complete.
const READY_LIMIT: Duration = Duration::from_secs(60);
/// Pause between questions while daemons start.
const PAUSE: Duration = Duration::from_millis(50);

pub async fn run(output: &Output, typed: &Up) -> Result<(), Error> {
    let dir = directory(&typed.dir)?;
    let holmd = daemon::find()?;
    fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
    let _lock = Lock::take(&dir)?;
    let mut cluster = DevCluster::read(&dir)?.unwrap_or_default();
    let wanted = adopt(&mut cluster, typed)?;
    plan(&mut cluster, &dir, wanted, typed.first_port.unwrap_or_else(|| first_port(&dir)))?;
    cluster.write(&dir)?;
    if typed.install_hypervisor {
        hypervisor::install(&holmd, &dir, &cluster).await;
    }
    let progress = Progress::new();
    // A restarted cluster has a leader only when most nodes are back: start all before waiting for any.
    for at in 0..cluster.nodes.len() {
        if cluster.nodes[at].prepared {
            cluster.start(at, &dir, &holmd)?;
        }
    }
    for at in 0..cluster.nodes.len() {
        progress.step(&format!("starting {}", cluster.nodes[at].name));
        prepare(&mut cluster, at, &dir, &holmd).await?;
        cluster.start(at, &dir, &holmd)?;
        ready(&cluster.nodes[at]).await?;
    }
    progress.step("waiting for every node to be up");
    let nodes = complete(&cluster).await?;
    drop(progress);
    output.list(&nodes)?;
    print_for_people(output, &format!("\nWeb page: http://{}/ui/", cluster.nodes[0].api))?;
    print_for_people(output, &format!("\nexport HOLM_ENDPOINTS={}", cluster.endpoints()))
}

/// Applies the arguments to the cluster, or refuses those that it cannot adopt. Returns the number of nodes.
fn adopt(cluster: &mut DevCluster, typed: &Up) -> Result<usize, Error> {
    let hint = "to create a new cluster, run `holm dev down` first";
    let there = cluster.nodes.len();
    let wanted = match typed.nodes.map(usize::from) {
        Some(wanted) if wanted < there => {
            return Err(Error::usage(
                format!("--nodes cannot be {wanted}, because the cluster already has {there} nodes"),
                hint,
            ));
        }
        Some(wanted) => wanted,
        None if there > 0 => there,
        None => NODES,
    };
    if let Some(hypervisor) = typed.hypervisor.filter(|wanted| *wanted != cluster.hypervisor) {
        if cluster.nodes.iter().any(DevNode::is_running) {
            let detail = format!(
                "--hypervisor cannot be changed while the daemons are running with `{}`",
                cluster.hypervisor.name()
            );
            return Err(Error::usage(detail, hint));
        }
        cluster.hypervisor = hypervisor;
    }
    Ok(wanted)
}

/// Adds nodes up to `wanted`, with free ports from `first` on.
fn plan(cluster: &mut DevCluster, dir: &Path, wanted: usize, first: u16) -> Result<(), Error> {
    let taken = cluster.nodes.iter().flat_map(|node| [&node.api, &node.peer]);
    let taken: BTreeSet<u16> = taken.filter_map(|address| address.rsplit_once(':')?.1.parse().ok()).collect();
    let mut ports =
        (first..PORTS.end).chain(PORTS.start..first).filter(|port| !taken.contains(port) && is_free(*port));
    for number in cluster.nodes.len() + 1..=wanted {
        let mut address = || ports.next().map(|port| format!("127.0.0.1:{port}"));
        let (Some(api), Some(peer)) = (address(), address()) else {
            return Err(Error::failed("there are no free ports on 127.0.0.1"));
        };
        let node_dir = dir.join(format!("n{number}"));
        cluster.nodes.push(DevNode {
            name: format!("n{number}"),
            api,
            peer,
            data_dir: node_dir.join("data"),
            run_dir: run_dir::choose(&node_dir),
            log: node_dir.join("holmd.log"),
            prepared: false,
            process: None,
        });
    }
    Ok(())
}

/// The first port to try: it depends on the directory, since two clusters that start at the same moment would otherwise
/// find the same port free.
fn first_port(dir: &Path) -> u16 {
    let mut hasher = DefaultHasher::new();
    dir.hash(&mut hasher);
    PORTS.start
        + u16::try_from(hasher.finish() % PORTS.len() as u64).expect("there are fewer ports than u16s")
}

fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok()
}

/// Makes the directories of a new node: the first one begins the cluster, the others join it.
async fn prepare(cluster: &mut DevCluster, at: usize, dir: &Path, holmd: &Path) -> Result<(), Error> {
    let node = &cluster.nodes[at];
    if node.prepared {
        return Ok(());
    }
    // A folder that a failed attempt left behind is not a node.
    node.remove_run_dir()?;
    if node.data_dir.exists() {
        fs::remove_dir_all(&node.data_dir).map_err(Error::file("remove", &node.data_dir))?;
    }
    fs::create_dir_all(&node.data_dir).map_err(Error::file("create", &node.data_dir))?;
    let verb: &[&str] = if at == 0 { &["init", "--cluster", "dev"] } else { &["join"] };
    let mut args: Vec<String> = verb.iter().map(|&word| word.into()).collect();
    // The cluster needs no token, because its daemons serve only their owner.
    args.push("--insecure".into());
    args.extend(["--data-dir".into(), node.data_dir.display().to_string()]);
    args.extend(["--name".into(), node.name.clone()]);
    args.extend(["--peer-listen".into(), node.peer.clone(), "--api-listen".into(), node.api.clone()]);
    for seed in &cluster.nodes[..at] {
        args.extend(["--seed".into(), seed.peer.clone()]);
    }
    daemon::run(holmd, args).await?;
    cluster.nodes[at].prepared = true;
    cluster.write(dir)
}

/// Waits until the daemon answers and is ready, or has ended.
async fn ready(node: &DevNode) -> Result<(), Error> {
    let start = Instant::now();
    loop {
        let why = match health::of(&node.endpoint(), Duration::from_secs(2)).await {
            // A daemon that begins does not know its name yet.
            Ok(report) if report.health.ready && report.health.node != node.name => {
                let detail =
                    format!("the daemon at {} is {} instead of {}", node.api, report.health.node, node.name);
                return Err(Error::Failed {
                    detail,
                    hint: Some(
                        "another daemon is using this port. Stop it, and then run the command again".into(),
                    ),
                });
            }
            Ok(report) if report.health.ready => return Ok(()),
            Ok(report) => report.health.reason.unwrap_or_default(),
            Err(why) => why,
        };
        if !node.is_running() {
            return Err(daemon::failed(node));
        }
        if start.elapsed() > READY_LIMIT {
            let detail = format!("{} is not ready after {}: {why}", node.name, text::span(READY_LIMIT));
            return Err(Error::Failed {
                detail,
                hint: Some(format!("see the log in {}", node.log.display())),
            });
        }
        sleep(PAUSE).await;
    }
}

/// Waits until the leader hears from every node.
async fn complete(cluster: &DevCluster) -> Result<Vec<Node>, Error> {
    let (start, client) = (Instant::now(), cluster.client());
    loop {
        let nodes: Vec<Node> = client.list("/v1/nodes", &ListQuery::default()).await?;
        let down: Vec<_> = cluster
            .nodes
            .iter()
            .filter(|node| !nodes.iter().any(|known| known.name == node.name && known.up))
            .map(|node| node.name.as_str())
            .collect();
        if down.is_empty() {
            return Ok(nodes);
        }
        if start.elapsed() > READY_LIMIT {
            let detail =
                format!("these nodes are not up after {}: {}", text::span(READY_LIMIT), down.join(", "));
            return Err(Error::Failed {
                detail,
                hint: Some("run `holm dev status` to find the logs of the daemons".into()),
            });
        }
        sleep(PAUSE).await;
    }
}
