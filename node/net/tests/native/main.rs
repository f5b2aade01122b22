//! Networks of nodes at native speed: each node, the site and each guest is a network namespace, and a process has a
//! guest's tap open like a VM. Needs root, and `ip`, `ping` and `udhcpc`; the tests report a missing one and pass.

mod deceit;
mod firewalls;
mod guest;
mod interrupted;
mod lan;
mod managed;
mod mesh;
mod migration;
mod namespace;
mod node;
mod one_node;
mod published;
mod several_nodes;
mod trouble;
mod tunnels;
