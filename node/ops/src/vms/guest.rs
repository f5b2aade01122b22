//! Resolves the size of a VM without a flavor, its networks, and the keys and user data for its guest: from the names
//! in a request to the values that the cluster records.

use holm_api::{CreateVm, PortRequest, password, user_data};
use holm_model::State as Model;
use holm_model::command::{NewGuest, NewPort};
use holm_model::flavor::{Flavor, Size};
use holm_model::guest::GuestSeed;
use holm_model::image::{Image, ImageKind};
use holm_model::network::{DEFAULT_NETWORK, NetworkKind};
use holm_model::port::{Port, Publish};
use holm_model::reply::Kind;
use holm_model::version::Feature;

use super::restore::to_request;
use super::{port_options, publish};
use crate::keypairs::read_ssh_key;
use crate::networks::request::read_ip;
use crate::{Failure, Result};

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
                let failure = Failure::missing("memory_mib", "is required for a VM without a flavor");
                return Err(failure.hint("add `--memory 2G` or `--flavor NAME`, for example"));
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
    let given = body.ssh_keys.iter().map(|key| read_ssh_key("ssh_keys", key));
    body.keypairs.iter().map(keypair).chain(given).collect()
}

pub fn password_hash(body: &CreateVm) -> Result<Option<String>> {
    let check = |text| {
        password::checked_hash(text).ok_or_else(|| Failure::invalid("password_hash", password::NOT_A_HASH))
    };
    body.password_hash.as_deref().map(check).transpose()
}

/// The guest's networks, and its data for cloud-init.
pub fn guest(state: &Model, project: &str, body: &CreateVm, image: &Image) -> Result<NewGuest> {
    let ports = ports(state, project, &[], body.networks.as_deref(), &body.publish)?;
    if !body.allow_reserved_ports {
        publish::refuse_reserved(state, ports.iter().flat_map(|port| &port.publish))?;
    }
    let mut ssh_keys = keys(state, project, body)?;
    // Default keys are no reason to refuse the VM, nor to raise the version of the cluster: the user did not ask for
    // them.
    if ssh_keys.is_empty() && image.kind != ImageKind::Kernel && state.supports(Feature::GuestSettings) {
        ssh_keys =
            body.default_ssh_keys.iter().filter_map(|key| read_ssh_key("ssh_keys", key).ok()).collect();
    }
    let mut seen = std::collections::BTreeSet::new();
    ssh_keys.retain(|key| seen.insert(key.clone()));
    let user_data = body.user_data.as_deref().map(user_data::check).transpose();
    let user_data = user_data
        .map_err(|refusal| Failure::invalid("user_data", refusal).own_sentence())?
        .map(|read| read.text);
    let seed = GuestSeed { ssh_keys, user_data, password_hash: password_hash(body)? };
    let restore = body.restore.as_ref().map(|restore| Box::new(to_request(restore)));
    let metadata = super::metadata::of_new_vm(body);
    Ok(NewGuest {
        iso: None,
        second_iso: None,
        ports,
        seed: Some(seed).filter(|seed| !seed.is_empty()),
        off: body.off,
        metadata,
        restore,
    })
}

/// The requested networks; a request that names none gets the network `default`, if there is one.
pub fn ports(
    state: &Model,
    project: &str,
    present: &[Port],
    networks: Option<&[PortRequest]>,
    publish: &[String],
) -> Result<Vec<NewPort>> {
    let ports = match networks {
        Some(networks) => {
            networks.iter().map(|wanted| port(state, project, present, wanted)).collect::<Result<_>>()?
        }
        None => {
            let default = state.find_usable_network(project, DEFAULT_NETWORK);
            default.map(|network| NewPort::on(network.id)).into_iter().collect::<Vec<_>>()
        }
    };
    with_published(state, ports, publish::read_all("publish", publish)?)
}

/// Gives the published ports to the first interface on a `nat` network.
pub fn with_published(state: &Model, mut ports: Vec<NewPort>, publish: Vec<Publish>) -> Result<Vec<NewPort>> {
    if publish.is_empty() {
        return Ok(ports);
    }
    let is_nat = |port: &&mut NewPort| {
        let network = state.networks.get(&port.network);
        network.is_some_and(|network| matches!(network.kind, NetworkKind::Nat { .. }))
    };
    let Some(port) = ports.iter_mut().find(is_nat) else {
        let message = "requires a NAT network. A VM on the site's LAN is reachable at its own address";
        return Err(Failure::invalid("publish", message));
    };
    port.publish = publish;
    Ok(ports)
}

/// One requested interface of a VM that has the ports `present`.
pub fn port(state: &Model, project: &str, present: &[Port], wanted: &PortRequest) -> Result<NewPort> {
    let network = state.find_usable_network(project, &wanted.network);
    let network = network.ok_or_else(|| match state.find_empty_network(project, &wanted.network) {
        Some(empty) if empty.project == project => {
            Failure::invalid("networks", format!("network `{}` has no subnet yet", empty.name))
                .own_sentence()
                .hint(format!(
                    "add one with `openstack subnet create` or `holm network create {}`",
                    empty.name
                ))
        }
        _ => Failure::unknown_reference("networks", Kind::Network, &wanted.network),
    })?;
    let mac = wanted.mac.as_deref().map(|text| text.trim().parse()).transpose();
    Ok(NewPort {
        options: port_options::read(state, project, present, network.id, &wanted.options())?,
        network: network.id,
        mac: mac.map_err(|error| Failure::invalid("mac", error))?,
        ip: wanted.ip.as_deref().map(|text| read_ip("ip", text)).transpose()?,
        publish: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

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
