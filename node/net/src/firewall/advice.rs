//! The commands that open a firewall for blocked traffic, written for the program that owns the rules so that they
//! survive its reloads and a reboot. Pure.

use super::Traffic;
use crate::names::BRIDGES;
use crate::nft::foreign::ForeignTable;
use crate::perform::TUNNEL_PORT;
use crate::problems::Problem;

/// Blocked traffic, with the chain that drops it.
type BlockedTraffic<'a> = (&'a Traffic, &'a str);

/// The problem that `table` causes. `what` describes the blocked traffic.
pub fn problem(table: &ForeignTable, what: &'static str, blocked: &[BlockedTraffic]) -> Problem {
    let has_chain = |name: &str| table.chains.contains_key(name);
    let own_name = || format!("table {} {} of the host's firewall", table.family, table.name);
    let each = |commands: &dyn Fn(&BlockedTraffic) -> Vec<String>| {
        blocked.iter().flat_map(commands).collect::<Vec<_>>()
    };
    let (firewall, mut commands, afterwards) = if table.name == "firewalld" {
        let mut commands = each(&|(traffic, _)| firewalld(traffic));
        commands.push("firewall-cmd --reload".to_owned());
        ("firewalld".to_owned(), commands, "")
    } else if is_ufw(table) {
        ("ufw".to_owned(), each(&|(traffic, _)| ufw(traffic, table.family == "ip6")), "")
    } else if table.name == "filter" && (has_chain("INPUT") || has_chain("FORWARD")) {
        let afterwards =
            ", then save the rules for the next boot, for example with `netfilter-persistent save`";
        (own_name(), each(&|blocked| iptables(table, blocked)), afterwards)
    } else {
        let afterwards = ", then add the same rules to /etc/nftables.conf for the next boot";
        (own_name(), each(&|blocked| nft(table, blocked)), afterwards)
    };
    let mut seen = std::collections::BTreeSet::new();
    commands.retain(|command| seen.insert(command.clone()));
    let advice = format!("To allow it, run `{}` on this node{afterwards}", commands.join("; "));
    Problem::Firewall { firewall, blocked: what, advice }
}

/// Whether ufw is active. It leaves its top-level chains behind, empty, when it is disabled.
fn is_ufw(table: &ForeignTable) -> bool {
    let names = ["ufw-before-input", "ufw6-before-input"];
    names.iter().any(|name| table.chains.get(*name).is_some_and(|rules| !rules.is_empty()))
}

fn range((first, last): (u16, u16), separator: char) -> String {
    if first == last { first.to_string() } else { format!("{first}{separator}{last}") }
}

fn firewalld(traffic: &Traffic) -> Vec<String> {
    let zone_of = |interface: &str| {
        format!(
            "--zone=$(firewall-cmd --get-zone-of-interface={interface} 2>/dev/null || firewall-cmd --get-default-zone)"
        )
    };
    let options = match traffic {
        // The target lets guests be routed. The last rule still closes the host's own services to them.
        Traffic::Routed | Traffic::Dns => vec![
            "--new-zone=holm".to_owned(),
            "--zone=holm --set-target=ACCEPT".to_owned(),
            format!("--zone=holm --add-interface={BRIDGES}+"),
            "--zone=holm --add-service=dns".to_owned(),
            "--zone=holm --add-protocol=icmp".to_owned(),
            "--zone=holm --add-protocol=ipv6-icmp".to_owned(),
            "--zone=holm --add-rich-rule='rule priority=32767 reject'".to_owned(),
        ],
        Traffic::Discovery => vec!["--zone=holm --add-protocol=ipv6-icmp".to_owned()],
        Traffic::Relayed => {
            return vec![
                "sed -i s/^StrictForwardPorts=.*/StrictForwardPorts=no/ /etc/firewalld/firewalld.conf"
                    .to_owned(),
            ];
        }
        Traffic::Bridged { bridge } => {
            let zone = zone_of(bridge);
            vec![format!("{zone} --add-interface={bridge}"), format!("{zone} --add-forward")]
        }
        Traffic::Tunnel { interface } => vec![format!("{} --add-port={TUNNEL_PORT}/udp", zone_of(interface))],
        Traffic::Replication { interface, protocol, ports } => {
            vec![format!("{} --add-port={}/{}", zone_of(interface), range(*ports, '-'), protocol.name())]
        }
    };
    options.iter().map(|options| format!("firewall-cmd --permanent {options}")).collect()
}

fn ufw(traffic: &Traffic, is_ipv6: bool) -> Vec<String> {
    // ufw's own commands cannot match translated connections or ICMP.
    let in_file = |hook: &str, matches: &str| {
        let six = if is_ipv6 { "6" } else { "" };
        let rule = format!("-A ufw{six}-before-{hook} {matches} -j ACCEPT");
        vec![
            format!("sed -i '/^# End required lines/a {rule}' /etc/ufw/before{six}.rules"),
            "ufw reload".to_owned(),
        ]
    };
    match traffic {
        Traffic::Routed => ["in", "out"].map(|way| format!("ufw route allow {way} on {BRIDGES}+")).to_vec(),
        Traffic::Dns => vec![format!("ufw allow in on {BRIDGES}+ to any port 53")],
        Traffic::Discovery => in_file("input", &format!("-i {BRIDGES}+ -p ipv6-icmp")),
        Traffic::Relayed => in_file("forward", "-m conntrack --ctstate DNAT"),
        Traffic::Bridged { bridge } => vec![format!("ufw route allow in on {bridge} out on {bridge}")],
        Traffic::Tunnel { .. } => vec![format!("ufw allow {TUNNEL_PORT}/udp")],
        Traffic::Replication { interface, protocol, ports } => {
            let (ports, protocol) = (range(*ports, ':'), protocol.name());
            vec![format!("ufw allow in on {interface} to any port {ports} proto {protocol}")]
        }
    }
}

fn iptables(table: &ForeignTable, (traffic, chain): &BlockedTraffic) -> Vec<String> {
    let program = if table.family == "ip6" { "ip6tables" } else { "iptables" };
    // Docker never rewrites its chain for the rules of users.
    let chain =
        if *chain == "FORWARD" && table.chains.contains_key("DOCKER-USER") { "DOCKER-USER" } else { chain };
    let matches = match traffic {
        Traffic::Routed => vec![format!("-i {BRIDGES}+"), format!("-o {BRIDGES}+")],
        Traffic::Dns => {
            ["udp", "tcp"].map(|protocol| format!("-i {BRIDGES}+ -p {protocol} --dport 53")).to_vec()
        }
        Traffic::Discovery => vec![format!("-i {BRIDGES}+ -p ipv6-icmp")],
        Traffic::Relayed => vec!["-m conntrack --ctstate DNAT".to_owned()],
        Traffic::Bridged { bridge } => vec![format!("-i {bridge} -o {bridge}")],
        Traffic::Tunnel { .. } => vec![format!("-p udp --dport {TUNNEL_PORT}")],
        Traffic::Replication { interface, protocol, ports } => {
            vec![format!("-i {interface} -p {} --dport {}", protocol.name(), range(*ports, ':'))]
        }
    };
    matches.iter().map(|matches| format!("{program} -I {chain} {matches} -j ACCEPT")).collect()
}

fn nft(table: &ForeignTable, (traffic, chain): &BlockedTraffic) -> Vec<String> {
    let matches = match traffic {
        Traffic::Routed => ["iifname", "oifname"].map(|key| format!("{key} \"{BRIDGES}*\"")).to_vec(),
        Traffic::Dns => vec![format!("iifname \"{BRIDGES}*\" meta l4proto {{ tcp, udp }} th dport 53")],
        Traffic::Discovery => vec![format!("iifname \"{BRIDGES}*\" meta l4proto ipv6-icmp")],
        Traffic::Relayed => vec!["ct status dnat".to_owned()],
        Traffic::Bridged { bridge } => vec![format!("iifname \"{bridge}\" oifname \"{bridge}\"")],
        Traffic::Tunnel { .. } => vec![format!("udp dport {TUNNEL_PORT}")],
        Traffic::Replication { interface, protocol, ports } => {
            vec![format!("iifname \"{interface}\" {} dport {}", protocol.name(), range(*ports, '-'))]
        }
    };
    let ForeignTable { family, name, .. } = table;
    matches
        .iter()
        .map(|matches| format!("nft 'insert rule {family} {name} {chain} {matches} accept'"))
        .collect()
}
