//! Fits the cluster state of a lost site to this machine. The daemon starts only afterwards, so it never accepts an old key.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use holm_api::cell_adoption::SiteBackups;
use holm_model::access::{AccessMode, Sso};
use holm_model::cell::{Common, Top};
use holm_model::image::ImageKind;
use holm_model::network::{Network, NetworkKind};
use holm_model::node::Node;
use holm_model::secret::{Digest, Secret};
use holm_model::{ClusterId, ResourceClass, State};
use holm_node_base::health::host_addresses;
use holm_node_base::spare::fitness::Needs;
use holm_node_base::spare::order::{INCOMPLETE, LostSite, Order};
use holm_node_ops::nodes::setup;
use holm_release::Installation;
use holm_trust::NodeKey;
use holm_trust::token::new_secret;

use super::backups::{self, Found};
use crate::commands::new_node;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const OLD_MACHINE: &str = "an old machine that returns is locked out of the top and stops writing backups, but starts its own copies \
    of the VMs with their addresses. Keep it disconnected";
const THIEF: &str = "the thief can read the VMs' disks and all earlier backups, and may have written the newest ones, so compare their \
    times with that of the theft. All its repositories become read-only, and all schedules use the new one. All join tokens for cells and the logins of this cell are deleted. Replace the secrets in guests, site files and alert targets, and the location and the passphrase of the repository in site files";

pub struct Site {
    pub state: State,
    pub backups: SiteBackups,
    pub lost: LostSite,
}

fn hosts(state: &State) -> Vec<&Node> {
    state.nodes.values().filter(|it| !it.witness).collect()
}

impl Site {
    pub fn read(order: &Order, address: IpAddr, warnings: &mut Vec<String>) -> Result<Self> {
        let Found { mut state, repository, backups, original_name, unsaved_volumes: volumes } =
            backups::read(order, warnings)?;
        let cluster = ClusterId(backups.cell_id);
        let had_name = state.top.as_ref().is_some_and(|it| it.cell == order.top.cell);
        ensure!(
            order.cell.map_or(had_name, |id| id == cluster),
            "{} has the backups of another site than cell {}. Check --replace and --from",
            backups.location,
            order.top.cell
        );
        if !order.request.stolen && !order.request.is_rehearsal() {
            refuse_running_nodes(&state)?;
        }
        let own = host_addresses()?.into_iter().find(|it| it.address == address).map(|it| it.interface);
        warnings.extend(map_devices(&mut state, &order.request.devices, own)?);
        replace_secrets(&mut state, cluster, &order.top);
        if order.request.stolen {
            forget_tokens(&mut state);
        }
        let aggregates = fit_placement(&mut state, warnings);
        warnings.extend(
            volumes.iter().map(|it| {
                format!("volume {it} loses ALL DATA, unless an earlier backup of a VM contains it")
            }),
        );
        if !volumes.is_empty() || backups.vms.values().any(Option::is_none) {
            warnings.push(INCOMPLETE.to_owned());
        }
        let (hosts, repositories) = (hosts(&state), &state.vault.repositories);
        if hosts.len() > 1 {
            warnings.push(format!("the site had {} hosts. VMs that do not fit on one, or that need failover, may return only after you add machines with --add-to", hosts.len()));
        }
        let settings = BTreeSet::from_iter(hosts.iter().flat_map(|it| setup::settings(it)));
        let own = new_node::settings::read(Installation::any().root())?;
        let settings = Vec::from_iter(settings.into_iter().filter(|it| !own.contains(it))).join(", ");
        warnings.extend(
            (!settings.is_empty())
                .then(|| format!("these settings of the old hosts are not carried over: {settings}")),
        );
        warnings.push(if order.request.stolen { THIEF } else { OLD_MACHINE }.to_owned());
        let mut labels = BTreeMap::from_iter(hosts.iter().flat_map(|it| it.labels.clone()));
        labels.retain(|key, value| hosts.iter().all(|it| it.labels.get(key) == Some(value)));
        let others =
            Vec::from_iter(repositories.values().filter(|it| it.id != repository && it.writer.is_some()));
        let usage = match order.request.stolen {
            true => "are not used",
            false => "reduce these losses if the machine reaches all repositories",
        };
        warnings.extend(others.iter().map(|it| {
            format!(
                "repository {} may have further or newer backups, which {usage}. To see them, add --from {}",
                it.name,
                it.location.place()
            )
        }));
        let lost = LostSite {
            repository: repositories[&repository].name.clone(),
            other_repositories: others.iter().map(|it| it.name.clone()).collect(),
            protected_vms: state.vms.values().filter(|vm| vm.metadata.protected).map(|vm| vm.id).collect(),
            labels,
            original_name,
            aggregates,
        };
        Ok(Self { state, backups, lost })
    }

    /// The first machine of a larger site need not hold all VMs.
    pub fn needs(&self) -> Needs {
        let state = &self.state;
        let amount = |class, allocated| match hosts(state)[..] {
            [only] => setup::hardware_for(only, &class, allocated),
            _ => 0,
        };
        let is_real = state.nodes.values().any(setup::runs_guests);
        let placed = || state.vms.values().filter(|vm| vm.claim.is_some());
        let volumes = placed().flat_map(|vm| state.local_volumes_of(vm)).map(|(_, disk)| disk.size_gib);
        Needs {
            cluster_version: state.version(),
            needs_firmware: is_real
                && placed().any(|vm| {
                    vm.spec.kernel.is_none()
                        && state.images.get(&vm.spec.image).is_none_or(|it| it.kind != ImageKind::Kernel)
                }),
            has_copies: is_real && state.mirrors().next().is_some(),
            has_screens: placed().any(|vm| vm.spec.has_screen),
            memory_mib: amount(ResourceClass::MemoryMb, placed().map(|vm| vm.spec.size.memory_mib).sum()),
            disk_gib: amount(
                ResourceClass::DiskGb,
                placed().map(|vm| vm.spec.size.disk_gib).chain(volumes).sum(),
            ),
            ..Needs::default()
        }
    }
}

/// Returns the aggregates that the new node inherits.
fn fit_placement(state: &mut State, warnings: &mut Vec<String>) -> Vec<String> {
    // They would block the removal of the old nodes.
    if !state.scheduler.isolated_nodes.is_empty() {
        let mut policy = (*state.scheduler).clone();
        (policy.isolated_nodes, policy.isolated_images) = Default::default();
        state.scheduler = policy.into();
        warnings.push("the scheduler no longer isolates any node or image".to_owned());
    }
    let pinned = state.vms.values().filter(|vm| vm.spec.node.is_some());
    warnings.extend(pinned.map(|vm| format!("VM {} loses its rule --node", vm.name)));
    let used = state.aggregates.values().filter(|it| !it.nodes.is_empty());
    let (common, others): (Vec<_>, Vec<_>) =
        used.partition(|it| hosts(state).iter().all(|host| it.nodes.contains(&host.id)));
    warnings.extend(others.iter().map(|it| format!("the new node is not in aggregate {}", it.name)));
    common.iter().map(|it| it.name.clone()).collect()
}

/// The top cannot hear a machine that has lost only its route.
fn refuse_running_nodes(state: &State) -> Result<()> {
    let responds = |node: &&Node| {
        node.peer_addr
            .parse()
            .is_ok_and(|it: SocketAddr| TcpStream::connect_timeout(&it, PROBE_TIMEOUT).is_ok())
    };
    match state.nodes.values().find(responds) {
        Some(node) => bail!(
            "a machine at the site still responds at {}, the address of node {}. Have it switched off",
            node.peer_addr,
            node.name
        ),
        None => Ok(()),
    }
}

/// A card of the new machine can have the name of an old one, but no cable.
fn has_own_link(device: &str) -> bool {
    let folder = Path::new("/sys/class/net").join(device);
    fs::read_to_string(folder.join("carrier")).is_ok_and(|it| it.trim() == "1")
        && !folder.join("master").exists()
}

/// A site with one device gets `own`, that of this node's address. With more, a guess could connect VMs to the wrong LAN.
fn map_devices(
    state: &mut State,
    chosen: &BTreeMap<String, String>,
    own: Option<String>,
) -> Result<Vec<String>> {
    let device = |it: &Network| {
        if let NetworkKind::Bridge(bridge) = &it.kind { Some(bridge.device.clone()) } else { None }
    };
    let (used, mut changes) = (BTreeSet::from_iter(state.networks.values().filter_map(device)), Vec::new());
    if let Some(unused) = chosen.keys().find(|it| !used.contains(*it)) {
        bail!("--device names {unused}, which no network of the cell uses");
    }
    let interfaces = nix::net::if_::if_nameindex()?;
    let present = Vec::from_iter(interfaces.iter().map(|it| it.name().to_string_lossy().into_owned()));
    for mut network in Vec::from_iter(state.networks.values().cloned()) {
        let NetworkKind::Bridge(bridge) = &mut network.kind else { continue };
        let old = bridge.device.clone();
        let new = chosen
            .get(&old)
            .or(own.as_ref().filter(|_| used.len() == 1 && !has_own_link(&old)))
            .unwrap_or(&old);
        ensure!(
            present.contains(new),
            "it has no device {new} for network {}. Add --device {old}=NAME with one of these: {}",
            network.name,
            present.join(", ")
        );
        if !has_own_link(new) {
            changes.push(format!("network {} uses the device {new}, which has no link or is part of a bridge. To use another one, add --device {old}=NAME", network.name));
        }
        if *new != old {
            changes.push(format!("network {} uses the device {new} instead of {old}. If a site file names it, change it there too", network.name));
            bridge.device.clone_from(new);
            state.networks.insert(network.id, network);
        }
    }
    Ok(changes)
}

/// An open cell returns closed, because its old machines could otherwise join it.
fn replace_secrets(state: &mut State, cluster: ClusterId, top: &Top) {
    let access = &mut state.access;
    access.authority = Some(match &access.authority {
        Some(former) => holm_trust::next_authority(cluster, former),
        None => holm_trust::new_authority(cluster),
    });
    (access.mode, access.rotation) = (AccessMode::Closed, None);
    access.join_tokens.clear();
    let new_key = || Secret::new(Digest::of(new_secret().as_bytes()).0.to_vec());
    access.sso = access.sso.as_deref().map(|it| Sso { key: new_key(), ..it.clone() }.into());
    if let Some(api) = &mut state.openstack {
        api.key = new_key();
    }
    for node in Vec::from_iter(state.nodes.values().cloned()) {
        state.nodes.insert(node.id, Node { key: Some(NodeKey::generate().digest()), ..node });
    }
    let common = state.top.take().filter(|it| it.id == top.id).map(|it| it.common).unwrap_or_default();
    (state.top, state.top_link) = (Some(Top { common, ..top.clone() }), Default::default());
}

/// The thief may have added tokens before the last backup. The top sends its own again.
fn forget_tokens(state: &mut State) {
    state.access.access_tokens.clear();
    state.access.sign_ins.clear();
    state.access.token_dates.clear();
    if let Some(top) = &mut state.top {
        top.common =
            Common { as_of: Default::default(), access_tokens: BTreeMap::new(), ..(*top.common).clone() }
                .into();
    }
}
