//! `holmd set-address`: new addresses for a node that keeps everything else. The other nodes learn of them from the node itself;
//! where they moved too, each needs to be told of one member that it can reach.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::{Result, bail};
use holm_node_base::config::{Config, Listen};
use holm_raft::Identity;

use crate::address;
use crate::cli::SetAddress;

/// `holmd set-address`
///
/// # Errors
/// When there is no node, an address is not usable, or a file cannot be written.
pub fn run(args: SetAddress) -> Result<()> {
    let data_dir = &args.data_dir;
    let identity = Identity::load(data_dir)?;
    let mut config = Config::read(data_dir)?;
    let given = [
        ("peer.listen", "--peer-listen", args.peer_listen.is_some()),
        ("peer.advertise", "--peer-advertise", args.peer_advertise.is_some()),
        ("api.listen", "--api-listen", args.api_listen.is_some()),
        ("api.advertise", "--api-advertise", args.api_advertise.is_some()),
    ];
    let options: Vec<_> = given
        .into_iter()
        .filter_map(|(setting, option, is_given)| is_given.then_some((setting, option)))
        .collect();
    let changes = [
        move_to(&mut config.peer, args.peer_listen, args.peer_advertise),
        move_to(&mut config.api, args.api_listen, args.api_advertise),
    ];
    if changes == [false, false] && args.member.is_empty() {
        bail!(
            "no new address was given. Node `{}` listens on {} for other nodes and on {} for clients. Use --peer-listen \
             and --api-listen to change these, and --member NAME=HOST:PORT for another node that has moved",
            config.name,
            config.peer.listen,
            config.api.listen
        );
    }
    if let Some((name, _)) = args.member.iter().find(|(name, _)| *name == identity.name) {
        bail!("--member {name} refers to this node. Use --peer-listen to change its address");
    }
    config.check(holm_raft::encrypts(data_dir)?).map_err(|error| error.naming(&options))?;
    if !args.member.is_empty() {
        holm_raft::tell_addresses(data_dir, &args.member.iter().cloned().collect::<BTreeMap<_, _>>())?;
    }
    address::store(data_dir, &config)?;
    // The addresses are written by now, so a closed output is no error.
    let _ = writeln!(
        std::io::stdout(),
        "After its next start, node `{}` listens on {} for other nodes and on {} for clients. VMs keep running.\nNext: \
         systemctl restart holmd",
        config.name,
        config.peer.listen,
        config.api.listen
    );
    Ok(())
}

/// Gives a service a new address. One that others were told before does not outlive the move.
fn move_to(service: &mut Listen, listen: Option<std::net::SocketAddr>, advertise: Option<String>) -> bool {
    let is_changed = listen.is_some() || advertise.is_some();
    if let Some(listen) = listen {
        *service = Listen { listen, advertise: None };
    }
    if advertise.is_some() {
        service.advertise = advertise;
    }
    is_changed
}
