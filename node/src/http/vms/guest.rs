//! Resolves the size of a VM without a flavor, its networks, and the keys and user data for its guest: from the names
//! in a request to the values that the cluster records.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{Code, CreateVm, PortRequest, SetVmNetworks, Vm, user_data};
use holm_model::command::{NewGuest, NewPort, SetVmPorts};
use holm_model::flavor::{Flavor, Size};
use holm_model::guest::GuestSeed;
use holm_model::image::{Image, ImageKind};
use holm_model::network::{DEFAULT_NETWORK, NetworkKind};
use holm_model::port::{Protocol, Publish};
use holm_model::reply::Kind;
use holm_model::{Command, State as Model, vm};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::ssh_key;
use crate::app::Shared;
use crate::http::networks::read_ip;
use crate::http::server::{
    Answer, Basis, Change, Failure, MatchHeader, Named, Result, WriteHeaders, changed, perform,
};

pub fn routes() -> OpenApiRouter<Shared> {
    OpenApiRouter::new().routes(routes!(set_networks))
}

/// Connect a VM that is off to other networks, or change the published ports of any VM.
#[utoipa::path(put, path = "/v1/vms/{vm}/networks", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = SetVmNetworks,
    responses((status = 200, body = Vm)))]
async fn set_networks(
    State(app): State<Shared>,
    name: Named,
    change: Change<SetVmNetworks>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let accepted = perform(&app.raft, &intent, Basis::Fresh, |state| {
        let vm = intent.project.find_vm(state, &name.0)?;
        let ports = ports(state, &vm.project, Some(&body.networks), &body.publish)?;
        Ok(Command::SetVmPorts(SetVmPorts { vm: vm.id, ports, expected: intent.expected }))
    })
    .await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// The sizes that the request gives in addition to the flavor, or without one; none if the flavor gives all.
pub fn size(body: &CreateVm, flavor: Option<&Flavor>, image: &Image) -> Result<Option<Size>> {
    let asked = (body.vcpus, body.memory_mib, body.disk_gib);
    match flavor {
        Some(_) if asked == (None, None, None) => Ok(None),
        Some(Flavor { size, .. }) => Ok(Some(Size {
            vcpus: body.vcpus.unwrap_or(size.vcpus),
            memory_mib: body.memory_mib.unwrap_or(size.memory_mib),
            disk_gib: body.disk_gib.unwrap_or(size.disk_gib),
        })),
        None => {
            let Some(memory_mib) = body.memory_mib else {
                let failure = Failure::new(Code::MissingField, "a VM without a flavor needs `memory_mib`");
                return Err(failure.field("memory_mib").hint("`--memory 2G`, or `--flavor NAME`"));
            };
            // Without a given size, the disk is large enough for its image.
            let disk_gib = body.disk_gib.unwrap_or_else(|| image.disk_bytes().div_ceil(1 << 30));
            Ok(Some(Size { vcpus: body.vcpus.unwrap_or(1), memory_mib, disk_gib }))
        }
    }
}

/// The public keys that the request names.
///
/// # Errors
/// When a key pair does not exist, or a key cannot be read.
pub fn keys(state: &Model, project: &str, body: &CreateVm) -> Result<Vec<String>> {
    let keypair = |name: &String| {
        let key = (project.to_owned(), name.clone());
        let keypair = state.keypairs.get(&key).map(|keypair| keypair.public_key.clone());
        keypair.ok_or_else(|| Failure::unknown_reference("keypairs", Kind::Keypair, name))
    };
    let given = body.ssh_keys.iter().map(|key| ssh_key::read("ssh_keys", key));
    body.keypairs.iter().map(keypair).chain(given).collect()
}

/// The guest's networks, and its data for cloud-init.
pub fn guest(state: &Model, project: &str, body: &CreateVm, image: &Image) -> Result<NewGuest> {
    let ports = ports(state, project, body.networks.as_deref(), &body.publish)?;
    let mut ssh_keys = keys(state, project, body)?;
    // Default keys are no reason to refuse the VM, nor to raise the version of the cluster: the user did not ask for
    // them.
    if ssh_keys.is_empty() && image.kind != ImageKind::Kernel && state.version() >= 2 {
        ssh_keys =
            body.default_ssh_keys.iter().filter_map(|key| ssh_key::read("ssh_keys", key).ok()).collect();
    }
    let mut seen = std::collections::BTreeSet::new();
    ssh_keys.retain(|key| seen.insert(key.clone()));
    let user_data = body.user_data.as_deref().map(user_data::check).transpose();
    let user_data =
        user_data.map_err(|refusal| Failure::invalid("user_data", refusal))?.map(|read| read.text);
    let seed = GuestSeed { ssh_keys, user_data };
    Ok(NewGuest { ports, seed: Some(seed).filter(|seed| !seed.is_empty()), off: body.off })
}

/// A warning for a guest in which nobody can log in.
pub fn login_warning(state: &Model, vm: &vm::Vm) -> Option<String> {
    let image = state.images.get(&vm.spec.image)?;
    if state.seeds.contains_key(&vm.id) || image.kind == ImageKind::Kernel {
        return None;
    }
    let fix = match state.version() {
        1 => "`holm cluster upgrade` brings SSH keys, once every node runs this release",
        _ => "`holm keypair create NAME`, then `--keypair NAME` at its creation",
    };
    Some(format!("no SSH key is given, so nobody may be able to log in to its guest: {fix}"))
}

/// The requested networks; a request that names none gets the network `default`, if there is one.
fn ports(
    state: &Model,
    project: &str,
    networks: Option<&[PortRequest]>,
    publish: &[String],
) -> Result<Vec<NewPort>> {
    let mut ports = match networks {
        Some(networks) => {
            networks.iter().map(|wanted| port(state, project, wanted)).collect::<Result<_>>()?
        }
        None => {
            let default = state.find_usable_network(project, DEFAULT_NETWORK);
            default
                .map(|network| NewPort { network: network.id, mac: None, ip: None, publish: Vec::new() })
                .into_iter()
                .collect::<Vec<_>>()
        }
    };
    if publish.is_empty() {
        return Ok(ports);
    }
    let is_nat = |port: &&mut NewPort| {
        let network = state.networks.get(&port.network);
        network.is_some_and(|network| matches!(network.kind, NetworkKind::Nat { .. }))
    };
    let Some(port) = ports.iter_mut().find(is_nat) else {
        let message =
            "needs a network of the kind `nat`, since a VM on the site's LAN is reached by its own address";
        return Err(Failure::invalid("publish", message));
    };
    port.publish = publish.iter().map(|text| read_publish(text)).collect::<Result<_>>()?;
    Ok(ports)
}

fn port(state: &Model, project: &str, wanted: &PortRequest) -> Result<NewPort> {
    let network = state.find_usable_network(project, &wanted.network);
    let network =
        network.ok_or_else(|| Failure::unknown_reference("networks", Kind::Network, &wanted.network))?;
    let mac = wanted.mac.as_deref().map(|text| text.trim().parse()).transpose();
    Ok(NewPort {
        network: network.id,
        mac: mac.map_err(|error| Failure::invalid("mac", error))?,
        ip: wanted.ip.as_deref().map(|text| read_ip("ip", text)).transpose()?,
        publish: Vec::new(),
    })
}

/// Reads a published port: `8080:80`, `5353:53/udp`, or `80` for the same port on both sides.
fn read_publish(text: &str) -> Result<Publish> {
    let refuse = || {
        let message =
            format!("{text:?} is not a pair of ports: write it as 8080:80, the node's first, or 5353:53/udp");
        Failure::invalid("publish", message)
    };
    let (ports, protocol) = match text.trim().rsplit_once('/') {
        None => (text.trim(), Protocol::Tcp),
        Some((ports, protocol)) if protocol.eq_ignore_ascii_case("tcp") => (ports, Protocol::Tcp),
        Some((ports, protocol)) if protocol.eq_ignore_ascii_case("udp") => (ports, Protocol::Udp),
        Some(_) => return Err(refuse()),
    };
    let (node, guest) = ports.split_once(':').unwrap_or((ports, ports));
    let number = |text: &str| text.trim().parse::<u16>().ok().filter(|port| *port > 0).ok_or_else(refuse);
    Ok(Publish { protocol, node_port: number(node)?, guest_port: number(guest)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_ports_are_read_as_people_write_them() {
        for (text, meant) in [
            ("8080:80", "8080:80"),
            ("80", "80:80"),
            ("5353:53/UDP", "5353:53/udp"),
            (" 22 : 22/tcp", "22:22"),
        ] {
            assert_eq!(read_publish(text).expect(text).to_string(), meant);
        }
        for text in ["", "80:", "0:80", "70000:80", "8080:80/icmp", "127.0.0.1:8080:80", "http"] {
            assert_eq!(read_publish(text).expect_err(text).field.as_deref(), Some("publish"));
        }
    }

    #[test]
    fn a_vm_without_a_flavor_says_how_much_memory_it_needs() {
        let image = Image {
            id: Default::default(),
            project: "default".into(),
            name: "debian".into(),
            kind: ImageKind::RawDisk,
            size_bytes: (2 << 30) + 1,
            sha256: "a".repeat(64),
            properties: Default::default(),
            disk: None,
            holders: Default::default(),
            created_at: Default::default(),
            revision: Default::default(),
        };
        let body = CreateVm::default();
        assert_eq!(size(&body, None, &image).expect_err("no memory").field.as_deref(), Some("memory_mib"));
        let body = CreateVm { memory_mib: Some(2048), ..body };
        let size = size(&body, None, &image).expect("memory is given");
        assert_eq!(size, Some(Size { vcpus: 1, memory_mib: 2048, disk_gib: 3 }));
    }
}
