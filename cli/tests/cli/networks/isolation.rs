//! Guests stay outside the nodes and other projects, as real packets of both IP versions show.

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;

use holm_testing::released::folder_of;
use holm_testing::{PATIENCE, Wait, until, until_some};

use super::guests::{Guest, Machine, create, site};
use crate::addresses::lan::{Lan, ROUTER};
use crate::cluster::Cluster;

type Call<'a> = (&'a str, &'a Machine, SocketAddr, bool);

fn host(number: u8) -> [IpAddr; 2] {
    [format!("10.0.0.{number}"), format!("fd00::{number}")].map(|text| text.parse().unwrap())
}

fn gateway() -> [IpAddr; 2] {
    ["10.86.0.1", "fd00:86::1"].map(|text| text.parse().unwrap())
}

fn calls<'a>(what: &'a str, from: &'a Machine, to: [IpAddr; 2], port: u16, passes: bool) -> [Call<'a>; 2] {
    to.map(|address| (what, from, SocketAddr::new(address, port), passes))
}

/// Waits until all calls have their results at once, so that the passing ones prove that the machine was quick enough.
#[track_caller]
fn expect(table: &[[Call<'_>; 2]]) {
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        let wrong: Vec<_> = std::thread::scope(|scope| {
            let tries = table.iter().flatten().map(|(what, from, to, passes)| {
                scope.spawn(move || (from.connect(*to).is_some() != *passes).then_some((what, to, passes)))
            });
            Vec::from_iter(tries).into_iter().filter_map(|it| it.join().unwrap()).collect()
        });
        if wrong.is_empty() {
            return;
        }
        assert!(wait.pause(), "these calls lack their results: {wrong:#?}");
    }
}

/// The source ports that the file server sees when the guest sends from `port`.
fn seen_ports(lan: &Lan, guest: &Guest, port: u16) -> [u16; 2] {
    host(5).map(|address| {
        let server = Machine::of(lan, ROUTER).run(|| UdpSocket::bind((address, 0))).unwrap();
        let client = guest.machine.run(|| UdpSocket::bind(("::", port))).unwrap();
        server.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
        until_some("the file server gets a datagram", || {
            client.send_to(b"?", server.local_addr().unwrap()).unwrap();
            let (_, from) = server.recv_from(&mut [0]).ok()?;
            server.send_to(b"!", from).unwrap();
            Some(from.port())
        })
    })
}

fn verdict(lan: &Lan, question: &str) -> String {
    lan.run(0, &format!("holm network explain {question} -o name")).trim().to_owned()
}

#[test]
fn guests_reach_only_their_project_and_the_outside() {
    let Some(lan) = site("guests_reach_only_their_project_and_the_outside", None) else { return };
    let till = create(&lan, 0, "till", "--project shop");
    let stock = create(&lan, 1, "stock", "--project shop");
    let near = create(&lan, 0, "near", "--publish 8080:80");
    // A program of `n1` has the second port.
    let [n0, n1, server] = [0, 1, ROUTER].map(|host| Machine::of(&lan, host));
    let _services = [n0.listen(5432), n1.listen(5432), n1.listen(9000), server.listen(2049)];
    let far = create(&lan, 1, "far", "--publish 8081:80 --publish 9000:81");
    let _servers = [&till, &stock, &near, &far].map(|guest| guest.machine.listen(80));
    let from = &till.machine;
    let table = |is_allowed: bool| {
        let second = "10.0.0.22".parse().unwrap();
        [
            calls("its project on another node", from, stock.addresses, 80, true),
            calls("another project on its node", from, near.addresses, 80, is_allowed),
            calls("another project on another node", from, far.addresses, 80, is_allowed),
            calls("the other project calls back", &far.machine, till.addresses, 80, is_allowed),
            calls("its gateway", from, gateway(), 5432, is_allowed),
            calls("its node", from, host(1), 5432, is_allowed),
            calls("another node", from, host(2), 5432, is_allowed),
            calls("a further address of another node", from, [second; 2], 5432, is_allowed),
            calls("a program at a published port", from, host(2), 9000, false),
            calls("that program through its own node", from, host(1), 9000, false),
            calls("that program from the LAN", &server, host(2), 9000, true),
            calls("DNS", from, [gateway()[0]; 2], 53, true),
            calls("a published port of its node", from, host(1), 8080, true),
            calls("a published port of another node", from, host(2), 8081, true),
            calls("that port through its own node", from, host(1), 8081, true),
            calls("the LAN", from, host(5), 2049, true),
            calls("the LAN calls a published port", &server, host(1), 8081, true),
            calls("its node calls the guest", &n0, till.addresses, 80, true),
        ]
    };
    let questions = ["till 10.0.0.22:5432", "till 10.86.0.1:5432", &format!("till {}:80", near.addresses[0])];
    let explained = || questions.map(|question| verdict(&lan, &format!("{question} --project shop")));
    // Docker switches `br_netfilter` on.
    for filters_bridges in [0, 1] {
        let script = format!(
            "for it in /proc/sys/net/bridge/bridge-nf-call-ip*tables; do [ ! -e $it ] || echo {filters_bridges} > $it; done"
        );
        for node in [&n0, &n1] {
            node.sh(&script).unwrap();
        }
        expect(&table(false));
    }
    assert_eq!(explained(), ["blocked"; 3]);
    for address in [gateway(), host(1), host(2)].concat() {
        until("ping", PATIENCE, || from.sh(&format!("ping -c 1 -W 1 {address}")).is_ok());
    }
    assert!(seen_ports(&lan, &till, 700).iter().all(|port| *port >= 1024));
    assert_eq!(seen_ports(&lan, &till, 5060), [5060; 2]);

    // The gateway is no way around the separation, not even in one direction.
    let [ipv4, ipv6] = near.addresses;
    from.sh(&format!("ip route add {ipv4} via 10.86.0.1; ip route add {ipv6} via fd00:86::1")).unwrap();
    let victim = near.machine.run(|| UdpSocket::bind(("::", 7))).unwrap();
    for (sender, text) in [(from, b"till"), (&n0, b"node")] {
        let socket = sender.run(|| UdpSocket::bind(("::", 0))).unwrap();
        socket.set_broadcast(true).unwrap();
        let broadcast = (text == b"till").then(|| "10.86.255.255".parse().unwrap());
        for to in near.addresses.into_iter().chain(broadcast) {
            socket.send_to(text, (to, 7)).unwrap();
        }
        expect(&[calls("the frames have passed", from, host(5), 2049, true)]);
    }
    let mut first = [0; 4];
    victim.set_read_timeout(Some(PATIENCE)).unwrap();
    victim.recv(&mut first).unwrap();
    assert_eq!(&first, b"node");
    from.sh(&format!("ip route delete {ipv4}; ip route delete {ipv6}")).unwrap();

    lan.run(0, "holm network set default --allow host:5432,projects:shop+default,low-ports");
    expect(&table(true));
    assert_eq!(explained(), ["allowed"; 3]);
    assert_eq!(seen_ports(&lan, &till, 701), [701; 2]);
    lan.run(0, "holm network set default --revoke host:5432,projects:default+shop");
    expect(&table(false));
}

/// Makes a port of the host lead elsewhere, as Docker does for a container.
const CONTAINER_PORT: &str = "nft 'table inet containers { chain published { type nat hook prerouting priority dstnat;
    tcp dport 8443 dnat ip to 10.0.0.5:2049; }; chain back { type nat hook postrouting priority srcnat; ct status dnat masquerade; }; }'";

/// `udhcpc` renews with a datagram to the gateway, and reports `renew` only if that gets a response.
const RENEWAL: &str = "udhcpc -i eth0 -f -s /bin/echo > events & trap 'kill $!' EXIT
    wait_for() { timeout 60 sh -c \"until grep -qx $1 events; do sleep 0.1; done\"; }
    wait_for bound; kill -USR1 $!; wait_for renew";

#[test]
fn isolation_spares_dhcp_and_outlasts_the_daemons() {
    let test = "isolation_spares_dhcp_and_outlasts_the_daemons";
    if holm_testing::skips_without(test, &["udhcpc", "nft"]) {
        return;
    }
    let Some(mut lan) = site(test, None) else { return };
    let till = create(&lan, 0, "till", "--project shop");
    let books = create(&lan, 1, "books", "--publish 8080:80");
    let [n0, n1, server] = [0, 1, ROUTER].map(|host| Machine::of(&lan, host));
    let _servers = [n0.listen(5432), n1.listen(5432), server.listen(2049), books.machine.listen(80)];
    n0.sh(CONTAINER_PORT).unwrap();
    till.machine.sh(&format!("cd {}; {RENEWAL}", lan.dir(ROUTER).display())).unwrap();
    let table = [
        calls("its node", &till.machine, host(1), 5432, false),
        calls("another node", &till.machine, host(2), 5432, false),
        calls("a container of its node", &till.machine, [host(1)[0]; 2], 8443, false),
        calls("another project", &till.machine, books.addresses, 80, false),
        calls("a published port", &till.machine, host(2), 8080, true),
        calls("the LAN", &till.machine, host(5), 2049, true),
    ];
    expect(&table);
    lan.run(0, "holm network set default --allow host:8443");
    expect(&[calls("an allowed container", &till.machine, [host(1)[0]; 2], 8443, true)]);
    lan.run(0, "holm network set default --revoke host:8443");
    expect(&table);

    // A reload of Debian's firewall does this.
    n0.sh("nft flush ruleset").unwrap();
    expect(&table);

    (0..2).for_each(|host| lan.power_off(host));
    expect(&table);
    assert!(seen_ports(&lan, &till, 700).iter().all(|port| *port >= 1024));
}

/// Whether a byte passes from one end to the other.
fn passes(from: &mut TcpStream, to: &mut TcpStream, limit: Duration) -> bool {
    to.set_read_timeout(Some(limit)).unwrap();
    from.write_all(b"x").is_ok() && to.read(&mut [0]).is_ok_and(|length| length == 1)
}

/// `open` leaves the network `default` with running guests and without isolation.
fn switch_lists_connections_first(mut lan: Lan, open: impl FnOnce(&mut Lan, &dyn Fn(&Lan))) {
    let till = create(&lan, 1, "till", "--project shop");
    let books = create(&lan, 0, "books", "");
    let (database, _server) = (Machine::of(&lan, 0).listen(5432), books.machine.listen(80));
    let table = |is_open: bool| {
        [
            calls("a node", &till.machine, host(1), 5432, is_open),
            calls("another project", &till.machine, books.addresses, 80, is_open),
        ]
    };
    open(&mut lan, &|_| expect(&table(true)));
    expect(&table(true));
    let check = lan.run(0, "holm check -o json || true");
    assert!(check.contains("holm network set default --isolation on --project default"), "{check}");
    let mut client = till.machine.connect((host(1)[0], 5432).into()).unwrap();
    let accepted = std::iter::repeat_with(|| database.accept().unwrap());
    let mut served = accepted
        .map(|it| it.0)
        .find(|it| it.peer_addr().unwrap().port() == client.local_addr().unwrap().port())
        .unwrap();
    let server = Machine::of(&lan, ROUTER).run(|| UdpSocket::bind((host(5)[0], 2049))).unwrap();
    let mount = till.machine.run(|| UdpSocket::bind(("0.0.0.0", 700))).unwrap();
    let seen_port = || {
        mount.send_to(b"?", (host(5)[0], 2049)).unwrap();
        let (_, from) = server.recv_from(&mut [0]).unwrap();
        server.send_to(b"!", from).unwrap();
        mount.recv(&mut [0]).unwrap();
        from.port()
    };
    for socket in [&server, &mount] {
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
    }
    assert_eq!(seen_port(), 700);

    let refusal = lan.run(0, "! holm network set default --isolation on 2>&1");
    for part in [
        "from shop/till to 10.0.0.1:5432",
        "--allow host:5432",
        "10.0.0.5:2049",
        "--allow low-ports",
        "projects:default+shop",
    ] {
        assert!(refusal.contains(part), "{refusal}");
    }
    assert!(passes(&mut client, &mut served, PATIENCE));
    let ended = lan.run(
        0,
        "holm network set default --isolation on --allow projects:shop+default --end-connections 2>&1",
    );
    assert!(ended.contains("10.0.0.1:5432") && !ended.contains("between the projects"), "{ended}");
    expect(&[table(false)[0], table(true)[1]]);
    assert!(!passes(&mut client, &mut served, Duration::from_secs(1)));
    until("the mount has lost its port", PATIENCE, || seen_port() >= 1024);
    assert!(!lan.run(0, "holm check -o json || true").contains("--isolation on"));
}

#[test]
fn isolation_begins_only_after_its_losses_were_listed() {
    let Some(lan) = site("isolation_begins_only_after_its_losses_were_listed", None) else { return };
    switch_lists_connections_first(lan, |lan, _| {
        drop(lan.run(0, "holm network set default --isolation off"))
    });
}

#[test]
fn upgrade_keeps_the_rules_of_a_network_with_vms() {
    let test = "upgrade_keeps_the_rules_of_a_network_with_vms";
    let Some(lan) = folder_of("0.7.0", test).and_then(|it| site(test, Some(&it.join("holmd")))) else {
        return;
    };
    switch_lists_connections_first(lan, |lan, assert_is_open| {
        lan.run(0, "holm network create unused");
        for host in 0..2 {
            assert_is_open(lan);
            lan.upgrade(host);
        }
        lan.until(0, "holm cluster upgrade");
        assert!(lan.run(0, "holm network show unused -o json").contains(r#""isolated": true"#));
    });
}

#[test]
fn only_administrators_make_valid_exceptions() {
    let Some(mut site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    let operator = site.close_with_token("ben --role operator");
    site.good("project create shop");
    site.bad("network set default --allow 5432", &["host:5432"]);
    site.bad("network set default --allow projects:shop+shpo", &["no project `shpo`"]);
    site.bad("network set default --allow host:4789/udp", &["Holm daemons"]);
    site.bad("network set default --revoke host:80", &["is not allowed"]);
    let changed = site.good("network set default --allow projects:shop+default,host:123/udp");
    assert!(changed.contains("host:123/udp and projects:default+shop"), "{changed}");
    site.good("project delete shop");
    assert!(!site.good("network show default").contains("shop"));
    site.variables = operator;
    for line in ["set default --allow low-ports", "set default --isolation off", "create own --allow host:22"]
    {
        site.bad(&format!("network {line}"), &["requires the role administrator"]);
    }
}

#[test]
fn site_file_adds_and_revokes_exceptions() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    for (key, expected) in
        [("allow: [low-ports, 'host:22/tcp']", 2), ("", 2), ("allow: []", 0), ("allow: [low-ports]", 1)]
    {
        let file = format!("version: 1\nname: shop\nnetworks:\n  - name: back\n    {key}\n");
        std::fs::write(site.path("site.yaml"), file).unwrap();
        site.good("apply --file @/site.yaml");
        assert_eq!(site.json("network show back")["allow"].as_array().unwrap().len(), expected, "{key}");
    }
}
