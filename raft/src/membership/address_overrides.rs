//! Addresses of other members as an operator told them to this node. Needed where several nodes moved at once: each would look
//! for the others where they no longer are. An address is forgotten once the cluster has recorded a new one.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use holm_model::State;

use crate::host::{blocking, durable, files};
use crate::identity::Error;
use crate::membership::join::check_addr;
use crate::peers::Peers;

pub(super) const FILE: &str = "addresses.json";

/// Tells the node in `data_dir` where other members are now: `host:port` of their peer services, by name. It takes effect at the
/// next start.
///
/// # Errors
/// If an address is none, or the file cannot be written.
pub fn tell_addresses(data_dir: &Path, addresses: &BTreeMap<String, String>) -> Result<(), Error> {
    for addr in addresses.values() {
        check_addr("member", addr)?;
    }
    let mut all = read(data_dir);
    all.extend(addresses.clone());
    write(data_dir, &all).map_err(|source| Error::Write(data_dir.join(FILE), source))
}

fn read(data_dir: &Path) -> BTreeMap<String, String> {
    match files::read(data_dir.join(FILE)) {
        Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_default(),
        Err(error) => {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!(%error, "cannot read {FILE}, so the previous addresses of the members are used");
            }
            BTreeMap::new()
        }
    }
}

fn write(data_dir: &Path, addresses: &BTreeMap<String, String>) -> io::Result<()> {
    let bytes = serde_json::to_vec_pretty(addresses).expect("text always encodes into memory");
    durable::replace(&data_dir.join(FILE), &bytes)
}

/// The addresses that were told, until the state has new ones.
pub(crate) struct AddressOverrides {
    data_dir: PathBuf,
    /// The address by name, and the one that the state had when this process first saw the node.
    addresses: BTreeMap<String, (String, Option<String>)>,
}

impl AddressOverrides {
    pub(crate) fn open(data_dir: &Path) -> Self {
        let addresses = read(data_dir).into_iter().map(|(name, addr)| (name, (addr, None))).collect();
        Self { data_dir: data_dir.to_owned(), addresses }
    }

    /// Passes on to `peers` what the state does not have yet.
    pub(crate) async fn follow(&mut self, state: &State, peers: &Peers) {
        if self.addresses.is_empty() || state.cluster.is_none() {
            return;
        }
        self.addresses.retain(|name, (addr, recorded)| {
            let Some(node) = state.find_node(name) else {
                tracing::warn!(name, addr, "ignoring the new address of an unknown member");
                return false;
            };
            let recorded = recorded.get_or_insert_with(|| node.peer_addr.clone());
            let is_new =
                node.peer_addr == *recorded && node.peer_addr != *addr && !peers.is_found_elsewhere(node.id);
            if is_new {
                peers.learn_from_operator(node.id, addr);
            }
            is_new
        });
        let file = self.data_dir.join(FILE);
        if self.addresses.is_empty()
            && let Err(error) = blocking::run(|| files::remove_file(file)).await.flatten()
        {
            tracing::info!(%error, "cannot remove {FILE} yet");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_given_in_several_commands_are_merged() {
        let dir = tempfile::tempdir().unwrap();
        let one = |name: &str, addr: &str| BTreeMap::from([(name.to_owned(), addr.to_owned())]);
        tell_addresses(dir.path(), &one("a", "10.0.0.1:7461")).unwrap();
        tell_addresses(dir.path(), &one("b", "10.0.0.2:7461")).unwrap();
        tell_addresses(dir.path(), &one("a", "10.0.0.3:7461")).unwrap();
        let all =
            read(dir.path()).into_iter().map(|(name, addr)| format!("{name} {addr}")).collect::<Vec<_>>();
        assert_eq!(all, ["a 10.0.0.3:7461", "b 10.0.0.2:7461"]);
        assert!(
            tell_addresses(dir.path(), &one("a", "10.0.0.3")).unwrap_err().to_string().contains("no port")
        );
    }
}
