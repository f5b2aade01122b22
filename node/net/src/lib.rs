//! This host's part of the cluster's networks. Plain data describes the desired state ([`desired`]) and the existing one
//! ([`observe`]); pure functions derive devices, firewall rules, DHCP answers and single steps from it; a thin shell
//! talks with the kernel. [`Networks`] combines all of it for one daemon.

mod advertise;
mod bandwidth;
mod bridge_config;
pub mod desired;
pub mod devices;
pub mod dhcp;
mod dhcp_server;
mod dns;
mod firewall;
mod flows;
pub mod groups;
pub mod host;
pub mod host_lan;
pub mod interfaces;
mod ipv6;
pub mod lan;
mod leases;
mod link_watch;
mod listeners;
mod low_ports;
pub mod managers;
pub mod mesh;
mod missing;
pub mod names;
pub mod netlink;
mod networks;
pub mod nft;
pub mod observe;
mod packet_socket;
pub mod perform;
pub mod plan;
mod problems;
pub mod resolvers;
pub mod rules;
mod saved_state;
pub mod servers;
mod settings;
mod table_watch;
pub mod tap;
pub mod uplink;

pub use link_watch::LinkWatch;
pub use names::{Scope, tap_name};
pub use networks::{Networks, Outcome, Settings};
pub use problems::Problem;
pub use table_watch::Watch;
