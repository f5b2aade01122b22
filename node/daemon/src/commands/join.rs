//! `holmd join`: adds this host to an existing cluster.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use holm_node_base::health::host_addresses;
use holm_raft::join::Members;
use holm_raft::{JoinOptions, NewNode};
use holm_trust::token::Invitation;

use super::new_node::{config, finish, prepare};
use crate::cli::{Join, Node};

/// `holmd join`
///
/// # Errors
/// When the settings are invalid, the directory already contains a node, no member could be reached or the cluster refused the node.
pub fn run(mut args: Join) -> Result<()> {
    args.node.expand_address();
    let own = host_addresses().context("cannot list the addresses of this host")?;
    let own = own.iter().map(|carrier| carrier.address).collect();
    let invitation = args.token.take().map(read_token).transpose()?;
    let wishes = JoinOptions {
        witness: args.witness,
        replaces: args.replace.is_some(),
        confirm_node_off: args.confirm_node_off,
    };
    if let Some(old) = args.replace.take()
        && let Some(name) = args.node.name.replace(old.clone()).filter(|name| *name != old)
    {
        bail!(
            "--name {name} cannot be combined with --replace {old}, because the new node keeps the name of the old one. \
             Omit --name"
        );
    }
    if let Some(invitation) = &invitation {
        listen_towards(&invitation.addresses, &mut args.node, &own, address_towards);
    } else {
        args.seed.iter().try_for_each(|seed| check_seed(seed))?;
        check_reachable(&args.seed, &args.node, &own, address_towards)?;
    }
    let config = config(&mut args.node)?;
    let data_dir = &args.node.data_dir;
    let members = invitation.as_ref().map_or(Members::Seeds(&args.seed), Members::Invitation);
    prepare(&args.node, &config, invitation.is_some(), Some(&members))?;
    if !args.release_key.is_empty() {
        holm_release::Installation::any().keys()?.replace(&args.release_key)?;
    }
    config.write(data_dir)?;
    let (peer_addr, api_addr) = (config.peer.advertised(), config.api.advertised());
    let timeout = Duration::from_secs(args.timeout.into());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let node = NewNode { data_dir, name: &config.name, peer_addr: &peer_addr, api_addr: &api_addr };
    let identity = runtime.block_on(holm_raft::join_wishing(node, &members, wishes, timeout))?;
    finish(&args.node, &|next| {
        format!(
            "Node `{}` has joined cluster {} as node {}.\nNext: {}",
            config.name, identity.cluster, identity.node, next
        )
    })
}

/// The join token as it was given, or the line on standard input, where no list of processes shows it.
fn read_token(given: String) -> Result<Invitation> {
    if given != "-" {
        return Ok(given.parse()?);
    }
    let stdin = std::io::stdin();
    if stdin.is_terminal() {
        eprint!("Join token: ");
    }
    let mut token = String::new();
    stdin.read_line(&mut token).context("cannot read the join token from standard input")?;
    Ok(token.trim().parse()?)
}

/// A node that would listen on loopback only, and joins members on other hosts, listens where those reach it instead. `own`
/// are the addresses of this host, of which `towards` names one by which it reaches another.
fn listen_towards(
    members: &[String],
    node: &mut Node,
    own: &BTreeSet<IpAddr>,
    towards: impl Fn(SocketAddr) -> Option<IpAddr>,
) {
    let Some(here) = elsewhere(members, own).and_then(towards) else { return };
    for (listen, advertise) in
        [(&mut node.peer_listen, &node.peer_advertise), (&mut node.api_listen, &node.api_advertise)]
    {
        if listen.ip().is_loopback() && advertise.is_none() {
            listen.set_ip(here);
        }
    }
}

/// The first of `members` that is on another host.
fn elsewhere(members: &[String], own: &BTreeSet<IpAddr>) -> Option<SocketAddr> {
    let is_elsewhere = |member: &SocketAddr| !member.ip().is_loopback() && !own.contains(&member.ip());
    members.iter().filter_map(|member| member.to_socket_addrs().ok()).flatten().find(is_elsewhere)
}

fn check_seed(seed: &str) -> Result<()> {
    match seed.rsplit_once(':') {
        Some((host, port))
            if !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok_and(|p| p > 0) =>
        {
            Ok(())
        }
        _ => bail!(
            "--seed is {seed:?}, but must be HOST:PORT. Use the peer address of any node, which has port 7461 by default"
        ),
    }
}

/// Refuses a loopback address for a node that joins members on other hosts: they would look for it on themselves. `own`
/// are the addresses of this host; `towards` names the one by which it reaches a member.
fn check_reachable(
    seeds: &[String],
    node: &Node,
    own: &BTreeSet<IpAddr>,
    towards: impl Fn(SocketAddr) -> Option<IpAddr>,
) -> Result<()> {
    let Some(seed) = elsewhere(seeds, own) else { return Ok(()) };
    let is_loopback = |listen: SocketAddr, advertise: &Option<String>| match advertise {
        Some(address) => address.to_socket_addrs().is_ok_and(|mut found| found.any(|a| a.ip().is_loopback())),
        None => listen.ip().is_loopback(),
    };
    let peer = is_loopback(node.peer_listen, &node.peer_advertise);
    if !peer && !is_loopback(node.api_listen, &node.api_advertise) {
        return Ok(());
    }
    let (option, address) = if peer { ("peer", node.peer_listen) } else { ("api", node.api_listen) };
    let option = if node.address.is_some() { "--address".to_owned() } else { format!("--{option}-listen") };
    let here = towards(seed).map_or_else(|| "THIS-HOST".to_owned(), |ip| ip.to_string());
    bail!(
        "{option} is {address}, where {seed} cannot reach this node. On a trusted network, use `--peer-listen \
         {here}:{} --api-listen {here}:{} --insecure`",
        node.peer_listen.port(),
        node.api_listen.port()
    )
}

/// The address of this host by which it reaches `other`, as the routing table says; sends no packet.
pub(super) fn address_towards(other: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if other.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(other).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::cli::{Cli, Command};

    fn check(words: &str) -> Result<()> {
        let command = Cli::try_parse_from(words.split(' ')).expect("readable").command;
        let Command::Join(join) = command else { panic!("{words} is no join") };
        let own = "192.0.2.2".parse().expect("an address");
        check_reachable(&join.seed, &join.node, &[own].into(), |_| Some(own))
    }

    #[test]
    fn a_node_that_other_hosts_cannot_reach_does_not_join_them() {
        let refusal = check("holmd join --seed 192.0.2.1:7461").unwrap_err().to_string();
        assert!(
            refusal.starts_with("--peer-listen is 127.0.0.1:7461, where 192.0.2.1:7461 cannot"),
            "{refusal}"
        );
        assert!(
            refusal.contains("`--peer-listen 192.0.2.2:7461 --api-listen 192.0.2.2:7460 --insecure`"),
            "{refusal}"
        );
        let half =
            check("holmd join --seed 192.0.2.1:7461 --peer-listen 192.0.2.2:7461").unwrap_err().to_string();
        assert!(half.starts_with("--api-listen is 127.0.0.1:7460"), "{half}");
        let advertised = "--peer-advertise 192.0.2.2:7461 --api-advertise 192.0.2.2:7460";
        check(&format!("holmd join --seed 192.0.2.1:7461 {advertised}"))
            .expect("others are told another address");
        check("holmd join --seed 127.0.0.1:7471").expect("a cluster on one host");
        check("holmd join --seed 192.0.2.2:7471").expect("a member on this host");
    }

    #[test]
    fn node_that_joins_by_token_listens_where_the_members_reach_it() {
        let listens = |words: &str, member: &str| {
            let command = Cli::try_parse_from(words.split(' ')).expect("readable").command;
            let Command::Join(mut join) = command else { panic!("{words} is no join") };
            let own = "192.0.2.2".parse().expect("an address");
            listen_towards(&[member.to_owned()], &mut join.node, &[own].into(), |_| Some(own));
            format!("{} {}", join.node.peer_listen, join.node.api_listen)
        };
        let (default, here) = ("127.0.0.1:7461 127.0.0.1:7460", "192.0.2.2:7461 192.0.2.2:7460");
        assert_eq!(listens("holmd join TOKEN", "192.0.2.1:7461"), here);
        assert_eq!(listens("holmd join TOKEN", "192.0.2.2:7471"), default, "a member on this host");
        let chosen =
            listens("holmd join TOKEN --peer-listen 192.0.2.3:1 --api-advertise a:2", "192.0.2.1:7461");
        assert_eq!(chosen, "192.0.2.3:1 127.0.0.1:7460");
    }
}
