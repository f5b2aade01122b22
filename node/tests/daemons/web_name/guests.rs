//! Packets from a `nat` network to the web ports, in network namespaces of their own. The test guest has no IP stack, so a
//! namespace on the network's bridge sends them.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;

use holm_testing::skip;
use nix::sched::{CloneFlags, setns, unshare};
use serde_json::{Value, json};

use super::{PORT, set};
use crate::conditions::{ip, missing};
use crate::daemon::Daemon;
use crate::disk;
use crate::networks::interfaces;

const CONFIGURED_PORT: u16 = 8443;
const OTHER_PORT: u16 = 8000;
/// The gateways of the network, and another address of the host.
const HOST_ADDRESSES: [&str; 3] = ["10.90.0.1", "[fd00:90::1]", "192.0.2.1"];
/// A packet that has no response after this time was dropped.
const SILENCE: Duration = Duration::from_millis(300);

fn enter_new_namespace() -> File {
    unshare(CloneFlags::CLONE_NEWNET).expect("root may have a network of its own");
    File::open("/proc/thread-self/ns/net").expect("the namespace of this thread")
}

fn inside<T: Send>(namespace: &File, work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            setns(namespace, CloneFlags::CLONE_NEWNET).expect("root may enter a namespace");
            work()
        });
        thread.join().expect("the thread ends")
    })
}

/// The namespace takes the addresses of a VM's `port`, because the host has routes only to those.
fn plug_in(guest: &File, port: &Value) {
    let [ipv4, ipv6] = ["ip", "ip6"].map(|field| port[field].as_str().expect("an address"));
    let (bridge, pid, fd) = (interfaces("holm").remove(0), std::process::id(), guest.as_raw_fd());
    ip(&format!("link add guest0 up master {bridge} type veth peer name eth0 netns /proc/{pid}/fd/{fd}"));
    inside(guest, || {
        // A router advertisement would add a preferred address, to which the host has no route.
        std::fs::write("/proc/sys/net/ipv6/conf/eth0/accept_ra", "0").expect("root may set it");
        ip("link set eth0 up");
        ip(&format!("address add {ipv4}/24 dev eth0"));
        ip(&format!("address add {ipv6}/64 dev eth0 nodad"));
        ip("route add default via 10.90.0.1");
    });
}

/// Waits until connections to `port` have the `expected` result at each address of the host.
async fn until_result(node: &Daemon, from: &File, port: u16, expected: Result<(), ErrorKind>) {
    for host in HOST_ADDRESSES {
        let address: SocketAddr = format!("{host}:{port}").parse().expect("an address");
        node.until(&format!("a connection to {address} gives {expected:?}"), async |_| {
            let result = inside(from, || TcpStream::connect_timeout(&address, SILENCE));
            (result.as_ref().map(|_| ()).map_err(io::Error::kind) == expected).then_some(())
        })
        .await;
    }
}

fn configure(data_dir: &Path) {
    let file = data_dir.join("holmd.toml");
    let text = std::fs::read_to_string(&file).expect("init wrote it");
    std::fs::write(file, format!("{text}\n[web]\nlisten = '[::]:{CONFIGURED_PORT}'\n"))
        .expect("it can be written");
}

#[tokio::test]
async fn nat_network_reaches_no_web_port() {
    if let Some(why) = missing() {
        return skip("nat_network_reaches_no_web_port", why);
    }
    disk::enter_namespace();
    let guest = enter_new_namespace();
    let host = enter_new_namespace();
    ip("link set lo up");
    ip("address add 192.0.2.1/32 dev lo");
    let scratch = tempfile::tempdir().expect("temporary directory");
    let node = Daemon::first_real(&scratch.path().join("holmd"), configure).await;
    node.make_guest().await;
    // An allowance does not apply while its port is that of the web name.
    let allow = [OTHER_PORT, PORT].map(|port| format!("host:{port}"));
    let network = json!({"name": "shop", "subnet": "10.90.0.0/24", "ipv6": true, "subnet6": "fd00:90::/64", "allow": allow});
    node.post("/v1/networks", network).await.expect(201);
    let vm = json!({"name": "till", "flavor": "tiny", "image": "guest", "networks": [{"network": "shop"}]});
    node.post("/v1/vms", vm).await.expect(202);
    plug_in(&guest, &node.until_status("till", "ACTIVE").await["ports"][0]);

    let _other_program = TcpListener::bind(("::", OTHER_PORT)).expect("the port is free");
    until_result(&node, &guest, OTHER_PORT, Ok(())).await;
    until_result(&node, &host, CONFIGURED_PORT, Ok(())).await;
    until_result(&node, &guest, CONFIGURED_PORT, Err(ErrorKind::TimedOut)).await;
    set(&node, Some(PORT)).await;
    until_result(&node, &guest, PORT, Err(ErrorKind::TimedOut)).await;
    node.delete("/v1/web").await.expect(200);
    until_result(&node, &guest, PORT, Err(ErrorKind::ConnectionRefused)).await;

    node.delete("/v1/vms/till").await.expect(202);
    node.until("the tap is gone", async |_| interfaces("ht").is_empty().then_some(())).await;
}
