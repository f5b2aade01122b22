//! A guest that keeps the tap of a detached interface open.

use holm_net::desired::DesiredState;

use crate::dual_stack::{address, guest, next, nodes, receiver, send, settle, wanted};
use crate::namespace::is_possible;
use crate::node::port;

#[test]
fn detached_interface_neither_sends_nor_receives() {
    if !is_possible("detached_interface_neither_sends_nor_receives", &["ping"]) {
        return;
    }
    let (nodes, _site) = nodes(0);
    let attached = wanted(&nodes, &[vec![port(2), port(5)], vec![port(3)], vec![port(4)]]);
    settle(&nodes, &attached);
    let [detached, near, far] = [(0, 2), (0, 5), (1, 3)].map(|(node, n)| guest(&nodes[node], n));
    let [at_detached, at_near] = [&detached, &near].map(|guest| receiver(&guest.namespace, 9));
    let to_ipv6 = format!("[{}]:9", address(2));
    let senders = [&near.namespace, &far.namespace, &nodes[0].namespace];
    assert!(senders.iter().all(|sender| sender.reaches("10.86.0.2") && sender.reaches(&address(2))));

    // The other nodes have not followed yet. The second state is that of a node whose last interface was detached.
    let [without_port, ..] = wanted(&nodes, &[vec![port(5)], vec![port(3)], vec![port(4)]]);
    for state in [without_port, DesiredState::default()] {
        nodes[0].reconcile(&state);
        for sender in &senders[..2] {
            send(sender, "0.0.0.0", "10.86.0.2:9", 1);
            send(sender, "::", &to_ipv6, 1);
        }
        nodes[0].namespace.sh(&format!("ip route replace 10.86.0.2 dev {}", nodes[0].host.scope.bridge(1)));
        send(&nodes[0].namespace, "0.0.0.0", "10.86.0.2:9", 1);
        send(&detached.namespace, "0.0.0.0", "10.86.0.5:9", 1);
        assert!(detached.namespace.is_cut_off_from("10.86.0.1"));
    }
    settle(&nodes, &attached);
    assert!(near.namespace.reaches("10.86.0.2"));
    send(&near.namespace, "0.0.0.0", "10.86.0.2:9", 2);
    send(&detached.namespace, "0.0.0.0", "10.86.0.5:9", 2);
    assert_eq!((next(&at_detached), next(&at_near)), (2, 2));
}
