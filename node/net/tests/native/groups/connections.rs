//! Open connections during rule changes, restarts and migrations.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use holm_model::security_group::{Remote, TCP, UDP};

use super::calls::Result::{Allowed, Refused};
use super::calls::check;
use super::records::{Records, all_egress, group, ingress, subnet};
use super::site::{Site, address};
use super::table::{DATABASE, TILLS, calls};
use crate::dual_stack;
use crate::namespace::{PATIENCE, is_possible, until};

/// The time in which data that must not arrive would have arrived.
const SILENCE: Duration = Duration::from_millis(200);

/// Both ends of a connection.
struct Connection {
    what: String,
    client: TcpStream,
    server: TcpStream,
}

/// Connects to a new server on `server`. `via` is the called host and port.
fn open(site: &Site, from: &str, server: (&str, u16), via: (&str, u16)) -> [Connection; 2] {
    // A process that another test starts may have inherited the previous server on this port.
    let mut listener = None;
    until("the port is free", || {
        listener = site.host(server.0).run(|| TcpListener::bind(("::", server.1))).ok();
        listener.is_some()
    });
    let listener = listener.expect("the server");
    [false, true].map(|is_ipv6| {
        let to = SocketAddr::new(address(via.0, is_ipv6), via.1);
        let what = format!("{from} to {to}");
        let client = site.host(from).run(|| TcpStream::connect_timeout(&to, PATIENCE)).expect(&what);
        let connection = Connection { what, client, server: listener.accept().expect("the call").0 };
        connection.carries_data();
        connection
    })
}

fn direct(site: &Site, from: &str, to: &str, port: u16) -> [Connection; 2] {
    open(site, from, (to, port), (to, port))
}

impl Connection {
    fn sends(&self, mut from: &TcpStream, mut to: &TcpStream) {
        to.set_read_timeout(Some(PATIENCE)).expect("a time limit");
        from.write_all(&[7; 4000]).expect(&self.what);
        to.read_exact(&mut [0; 4000]).expect(&self.what);
    }

    /// The server sends first, which only passes for a connection that is known.
    fn carries_data(&self) {
        self.sends(&self.server, &self.client);
        self.sends(&self.client, &self.server);
    }
}

#[track_caller]
fn are_cut(connections: &[Connection]) {
    let ends = || connections.iter().flat_map(|it| [(&it.what, &it.server), (&it.what, &it.client)]);
    ends().for_each(|(what, mut end)| end.write_all(b"!").expect(what));
    std::thread::sleep(SILENCE);
    for (what, mut end) in ends() {
        end.set_nonblocking(true).expect("a socket that does not wait");
        assert!(end.read(&mut [0]).is_err(), "{what} still carries data");
    }
}

/// The tills may call port 6000 of `db`, and all three may open any connection.
fn records() -> Records {
    let mut records = Records::new();
    let from_tills = |protocol| ingress(protocol, Some(6000), Remote::Group(group(TILLS)));
    records.set_rules(DATABASE, vec![from_tills(TCP), from_tills(UDP), all_egress()]);
    records.set_rules(TILLS, vec![all_egress()]);
    [("db", DATABASE), ("till1", TILLS), ("till2", TILLS)]
        .iter()
        .for_each(|(vm, group)| records.set_groups(vm, &[*group]));
    records
}

/// Publishes port 6001 of `db` in place of port 80, whose server the tests cannot reach into, and allows the client.
fn publish(records: &mut Records) {
    let id = crate::node::port(2).vm;
    let mut ports = records.state.ports_of(id).to_vec();
    ports[0].publish[0].guest_port = 6001;
    records.state.ports.insert(id, ports);
    let mut rules: Vec<_> = records.state.security_groups[&group(DATABASE)].rules.values().cloned().collect();
    rules.extend(
        ["192.0.2.100/32", "2001:db8::100/128"].map(|client| ingress(TCP, Some(6001), subnet(client))),
    );
    records.set_rules(DATABASE, rules);
}

fn all_inbound(site: &Site) -> Vec<Connection> {
    let published = ["node1", "node2", "node3"].map(|node| open(site, "client", ("db", 6001), (node, 8080)));
    ["till1", "till2"]
        .map(|till| direct(site, till, "db", 6000))
        .into_iter()
        .chain(published)
        .flatten()
        .collect()
}

#[test]
fn removing_a_rule_ends_only_its_connections() {
    if !is_possible("removing_a_rule_ends_only_its_connections", &[]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let mut records = records();
        publish(&mut records);
        let mut site = Site::new(records, filters_bridges);
        let (inbound, outbound) = (all_inbound(&site), direct(&site, "db", "client", 6002));
        let server = dual_stack::receiver(site.host("db"), 6000);
        let client = site.host("till2").run(|| UdpSocket::bind("0.0.0.0:7000")).expect("a socket");
        client.send_to(&[1], "10.86.0.2:6000").expect("it is sent");
        assert_eq!(dual_stack::next(&server), 1);

        site.restart_daemon(0);
        site.follow();
        inbound.iter().for_each(Connection::carries_data);

        // The remaining rule would allow everything that `db` sends, if these were its own connections.
        site.records.set_rules(DATABASE, vec![all_egress()]);
        site.follow();
        server.send_to(&[2], "[::ffff:10.86.0.4]:7000").expect("it is sent");
        client.send_to(&[3], "10.86.0.2:6000").expect("it is sent");
        are_cut(&inbound);
        for end in [server, client] {
            end.set_nonblocking(true).expect("a socket that does not wait");
            assert!(end.recv(&mut [0]).is_err(), "the UDP flow has ended");
        }
        outbound.iter().for_each(Connection::carries_data);
    }
}

#[test]
fn leaving_a_group_ends_the_connections_of_that_member() {
    if !is_possible("leaving_a_group_ends_the_connections_of_that_member", &[]) {
        return;
    }
    let mut site = Site::new(records(), 0);
    let [stays, leaves] = ["till1", "till2"].map(|till| direct(&site, till, "db", 6000));
    site.records.set_groups("till2", &[]);
    site.follow();
    are_cut(&leaves);
    stays.iter().for_each(Connection::carries_data);
}

#[test]
fn first_group_keeps_the_connections_that_it_allows() {
    if !is_possible("first_group_keeps_the_connections_that_it_allows", &[]) {
        return;
    }
    let mut site = Site::new(Records::new(), 0);
    let [allowed, refused] = ["till1", "kiosk"].map(|from| direct(&site, from, "db", 6000));
    site.records = records();
    site.follow();
    are_cut(&refused);
    for connection in allowed {
        connection.sends(&connection.client, &connection.server);
        connection.carries_data();
    }
}

#[test]
fn connections_survive_a_migration_that_opens_no_port() {
    if !is_possible("connections_survive_a_migration_that_opens_no_port", &[]) {
        return;
    }
    for filters_bridges in [0, 1] {
        let mut records = records();
        publish(&mut records);
        let mut site = Site::new(records, filters_bridges);
        let inbound = all_inbound(&site);
        let outbound = [direct(&site, "db", "client", 6002), direct(&site, "db", "kiosk", 6002)];
        site.migrate("db", 1);
        inbound.iter().chain(outbound.iter().flatten()).for_each(Connection::carries_data);
        let new = [
            ("kiosk", "db", TCP, 22, Refused, Refused),
            ("till2", "db", UDP, 123, Refused, Refused),
            ("pc2", "node1", TCP, 8080, Refused, Refused),
            ("db", "kiosk", TCP, 22, Allowed, Allowed),
        ];
        check(&site, &calls(&new), "after the migration");
        site.records.set_rules(DATABASE, vec![all_egress()]);
        site.follow();
        are_cut(&inbound);
        outbound.iter().flatten().for_each(Connection::carries_data);
    }
}

#[test]
fn removing_a_rule_ends_connections_that_were_idle_since_a_migration() {
    if !is_possible("removing_a_rule_ends_connections_that_were_idle_since_a_migration", &[]) {
        return;
    }
    let mut site = Site::new(records(), 0);
    let [continued, idle] = ["till1", "till2"].map(|till| direct(&site, till, "db", 6000));
    site.migrate("db", 2);
    site.restart_daemon(2);
    site.follow();
    continued.iter().for_each(Connection::carries_data);
    site.migrate("db", 0);
    site.migrate("db", 2);
    site.records.set_rules(DATABASE, vec![all_egress()]);
    site.follow();
    are_cut(&idle);
}

#[test]
fn only_established_connections_are_remembered_for_days() {
    if !is_possible("only_established_connections_are_remembered_for_days", &["nft"]) {
        return;
    }
    let site = Site::new(records(), 0);
    let list = format!("nft list set bridge {}_groups ipv4_tcp", site.nodes[0].host.scope.table());
    let lasting = || {
        site.host("node1").sh(&list).matches("expires 4d").count()
            + site.host("node1").sh(&list).matches("expires 5d").count()
    };
    let connections = direct(&site, "till1", "db", 6000);
    assert_eq!(lasting(), 2, "each of the two taps has its own entry");
    drop(connections);
    until("the entries are about to expire", || lasting() == 0);
}
