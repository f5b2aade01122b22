//! A daemon is killed between two steps: the next run finishes its work.

use std::collections::BTreeSet;

use holm_model::port::ExtraAddress;
use holm_net::desired::{DesiredState, RemotePort};
use holm_net::netlink::Netlink;
use holm_net::perform::perform;

use crate::namespace::is_possible;
use crate::node::{Node, nat, port};

/// Performs the first `count` steps towards `wanted`, and returns whether there were so many.
fn begin(node: &Node, wanted: &DesiredState, count: usize) -> bool {
    node.namespace.run(|| {
        let mut netlink = Netlink::open().expect("netlink");
        let todo = node.host.compare(&mut netlink, wanted, &BTreeSet::new()).expect("a look");
        if count > 0 {
            node.host.replace_tables(&todo.tables).expect("the tables");
        }
        for step in todo.steps.iter().take(count) {
            perform(&mut netlink, step).expect("a step");
        }
        count < todo.steps.len()
    })
}

#[test]
#[ignore = "slow: repeats a change with a kill at each step"]
fn networks_are_finished_or_removed_after_a_kill_at_any_step() {
    if !is_possible("networks_are_finished_or_removed_after_a_kill_at_any_step", &[]) {
        return;
    }
    let node = Node::new("192.0.2.1");
    let _site = node.site();
    let mut all = nat(vec![port(2), port(3)]);
    let far = port(4);
    all.networks[0].remote =
        vec![RemotePort { mac: far.mac, ip: far.ip, node: "192.0.2.2".parse().expect("an address") }];
    let nothing = DesiredState::default();
    let mut extended = all.clone();
    let extra = ExtraAddress { subnet: "10.86.1.0/24".parse().expect("a subnet"), mac: None };
    let network = &mut extended.networks[0];
    (network.subnet6, network.extra_addresses) = ("fd00:86::/64".parse().ok(), [extra].into());
    network.ports[0].options.extra_addresses.push(extra);
    for (from, to) in [(&nothing, &all), (&all, &nothing), (&all, &extended), (&extended, &all)] {
        let mut count = 0;
        loop {
            node.settle_with_closed_taps(from, "before the change");
            let is_cut = begin(&node, to, count);
            node.settle(to, &format!("after {count} steps"));
            node.settle(from, &format!("back after {count} steps"));
            begin(&node, to, count);
            node.settle(from, &format!("back after {count} steps of the way there"));
            if !is_cut {
                break;
            }
            count += 1;
        }
        assert!(count >= 4, "there were several steps");
    }
}
