//! Networks of nodes at native speed: each node, the site and each guest is a network namespace, and a process has a
//! guest's tap open like a VM. The tests need root and `ip`, and each one names the other programs that it runs.

mod advertisements;
mod bandwidth;
mod deceit;
mod detached;
mod dual_stack;
mod encrypted;
mod encrypted_dual_stack;
mod extra_addresses;
mod firewalls;
mod groups;
mod guest;
mod icmpv6;
mod interrupted;
mod ipv6;
mod ipv6_deceit;
mod ipv6_firewalls;
mod ipv6_host;
mod lan;
mod managed;
mod mesh;
mod migration;
mod missing;
mod names;
mod namespace;
mod node;
mod one_node;
mod published;
mod running;
mod several_nodes;
mod trouble;
mod tunnels;
mod wireguard;
