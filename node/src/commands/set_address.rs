//! `holmd set-address`: new addresses for a node that keeps everything else. The other nodes learn of them from the node itself;
//! where they moved too, each needs to be told of one member that it can reach.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::{Result, bail};
use holm_raft::Identity;

use crate::cli::SetAddress;
use crate::config::{Config, Listen};

/// `holmd set-address`
///
/// # Errors
/// When there is no node, an address is not usable, or a file cannot be written.
pub fn run(args: SetAddress) -> Result<()> {
    let data_dir = &args.data_dir;
    let identity = Identity::load(data_dir)?;
    let mut config = Config::read(data_dir)?;
    let changes = [
        move_to(&mut config.peer, args.peer_listen, args.peer_advertise),
        move_to(&mut config.api, args.api_listen, args.api_advertise),
    ];
    if changes == [false, false] && args.member.is_empty() {
        bail!(
            "nothing to change: node `{}` listens on {} for other nodes and on {} for clients. Give --peer-listen and \
             --api-listen, and --member NAME=HOST:PORT for a member that moved too",
            config.name,
            config.peer.listen,
            config.api.listen
        );
    }
    if let Some((name, _)) = args.member.iter().find(|(name, _)| *name == identity.name) {
        bail!("--member {name}: that is this node; its own address is --peer-listen");
    }
    config.check(holm_raft::encrypts(data_dir)?)?;
    if !args.member.is_empty() {
        holm_raft::tell_addresses(data_dir, &args.member.iter().cloned().collect::<BTreeMap<_, _>>())?;
    }
    config.write(data_dir)?;
    // The addresses are written by now, so a closed output is no error.
    let _ = writeln!(
        std::io::stdout(),
        "Node `{}` listens on {} for other nodes and on {} for clients from its next start on. VMs keep running.\n\
         Next: systemctl restart holmd",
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
