//! `holmd adopt`: checks this host for the order of a top, and creates its node. The daemon does the rest.

mod backups;
mod site;

use std::net::{IpAddr, SocketAddr};

use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::Parser;
use holm_api::cell_adoption::CellAdoptionPlan;
use holm_node_background::adopted::reporter::Reporter;
use holm_node_base::health::{HostAddress, host_addresses};
use holm_node_base::spare::fitness::Needs;
use holm_node_base::spare::order::{Order, Pending};
use holm_raft::NewNode;

use self::site::Site;
use super::output::print;
use super::spare::dial::Dialler;
use super::spare::fitness;
use super::{join, new_node};
use crate::cli::{Adopt, Cli, Command};

pub fn run(args: &Adopt) -> Result<()> {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    let order: Order = serde_json::from_str(&line).context("cannot read the order of the top")?;
    if args.plan {
        // A cell dials only the addresses that its top reports.
        let dialled = Dialler::read(&args.data_dir)?.addresses;
        ensure!(
            dialled.iter().any(|it| order.top.addresses.contains(it)),
            "it dials {}, which the top does not know as its own address. Add it with `holm cell standby`",
            dialled.join(" or ")
        );
        print(&serde_json::to_string(&examine(args, &order)?.plan)?);
        return Ok(());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut reporter = Reporter::new(&order.top, None);
    // After a power cut, this also waits for the network.
    let permitted = runtime
        .block_on(reporter.begin("creating the node"))
        .map_err(|_| anyhow!("the top has ended this adoption"));
    let created = permitted.and_then(|()| create(args, &order));
    if let Err(error) = &created {
        runtime.block_on(
            reporter.end(Err(format!("The machine has created no node: {error:#}. You can adopt it again"))),
        );
        Pending::remove(&args.data_dir)?;
    }
    created
}

/// The addresses at which other machines may reach this host.
pub fn lan_addresses() -> impl Iterator<Item = HostAddress> {
    host_addresses().into_iter().flatten().filter(|it| match it.address {
        _ if !it.has_carrier || it.address.is_loopback() => false,
        IpAddr::V4(address) => !address.is_link_local(),
        IpAddr::V6(address) => !address.is_unicast_link_local(),
    })
}

/// Prefers the address of the default route, which is found without a packet.
fn own_address(listen: IpAddr) -> Result<IpAddr> {
    let routed = || join::address_towards(SocketAddr::from(([203, 0, 113, 1], 1)));
    let found = Some(listen).filter(|it| !it.is_unspecified()).or_else(routed);
    found.or_else(|| lan_addresses().map(|it| it.address).min()).context("it has no address on a LAN")
}

struct Examined {
    plan: CellAdoptionPlan,
    storage_arguments: Vec<String>,
    site: Option<Site>,
}

fn examine(args: &Adopt, order: &Order) -> Result<Examined> {
    let (request, address, mut warnings) = (&order.request, own_address(args.listen)?, Vec::new());
    let is_simulated = std::env::var("HOLMD_HYPERVISOR").is_ok_and(|it| it == "simulated");
    warnings.extend(is_simulated.then(|| "the machine's VMs are simulated".to_owned()));
    let site = request.replaces.is_some().then(|| Site::read(order, address, &mut warnings)).transpose()?;
    let needs = Needs {
        listen: [7461, 7460].map(|port| SocketAddr::new(address, port)).to_vec(),
        runs_guests: !request.witness && !is_simulated,
        erase_disk: request.erase_disk.clone(),
        ..site.as_ref().map_or_else(|| Needs { cluster_version: 1, ..Needs::default() }, Site::needs)
    };
    let fitness = fitness::examine(&args.data_dir, &needs)?;
    ensure!(fitness.obstacles.is_empty(), "{}", fitness.obstacles.join(", and "));
    let plan = CellAdoptionPlan {
        node: order.node.clone(),
        address: address.to_string(),
        release: holm_release::launch::running_release(),
        storage: fitness.storage,
        restore: site.as_ref().map(|it| it.backups.clone()),
        warnings: [warnings, fitness.warnings].concat(),
    };
    Ok(Examined { plan, storage_arguments: fitness.storage_arguments, site })
}

fn create(args: &Adopt, order: &Order) -> Result<()> {
    let (Examined { plan, storage_arguments, site }, data_dir) = (examine(args, order)?, &args.data_dir);
    let lost = site.as_ref().map(|it| it.lost.clone());
    let warnings = [plan.warnings, order.warnings.clone()].concat();
    Pending { order: order.clone(), site: lost, warnings }.write(data_dir)?;
    let mut words = match &order.join_token {
        Some(token) => vec!["holmd", "join", token, "--timeout=2m"],
        None => vec!["holmd", "init"],
    };
    let folder = data_dir.to_str().context("the data directory is not valid UTF-8")?;
    words.extend(["--name", &plan.node, "--address", &plan.address, "--data-dir", folder]);
    words.extend(
        storage_arguments.iter().map(String::as_str).chain(order.request.witness.then_some("--witness")),
    );
    let mut node = match Cli::try_parse_from(words)?.command {
        Command::Join(join) => return join::run(join),
        Command::Init(init) => init.node,
        _ => bail!("the order has an unknown command"),
    };
    holm_raft::join::forget(data_dir).context("cannot remove the record of an earlier attempt to join")?;
    node.expand_address();
    let config = new_node::config(&mut node)?;
    new_node::prepare(&node, &config, true, None)?;
    config.write(data_dir)?;
    let (peer_addr, api_addr) = (&config.peer.advertised(), &config.api.advertised());
    let first = NewNode { data_dir, name: &config.name, peer_addr, api_addr };
    match site {
        Some(site) => holm_raft::restore_cluster(first, site.state, &site.backups.taken_at.0)?,
        None => holm_raft::init_closed_cluster(first, &order.top.cell)?,
    };
    Ok(())
}
