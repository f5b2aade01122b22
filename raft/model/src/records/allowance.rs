//! The exceptions to the isolation of a `nat` network.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::records::port::Protocol;

/// One kind of connection that an administrator has allowed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Allowance {
    /// Guests reach this port on every node.
    HostService(u16, Protocol),
    /// The guests of two projects reach each other. The names are sorted.
    Projects(String, String),
    /// Connections to other machines keep a source port below 1024.
    LowPorts,
}

/// The lowest source port with which a guest's connection leaves a node. Servers trust lower ones to come from root.
pub const FIRST_SOURCE_PORT: u16 = 1024;

impl Allowance {
    pub fn projects(one: &str, other: &str) -> Self {
        Self::Projects(one.min(other).to_owned(), one.max(other).to_owned())
    }

    pub fn names(&self, project: &str) -> bool {
        matches!(self, Self::Projects(one, other) if one == project || other == project)
    }
}

impl fmt::Display for Allowance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HostService(port, Protocol::Tcp) => write!(f, "host:{port}"),
            Self::HostService(port, protocol) => write!(f, "host:{port}/{protocol}"),
            Self::Projects(one, other) => write!(f, "projects:{one}+{other}"),
            Self::LowPorts => f.write_str("low-ports"),
        }
    }
}

/// A text that is not an [`Allowance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotAnAllowance;

impl FromStr for Allowance {
    type Err = NotAnAllowance;

    fn from_str(text: &str) -> Result<Self, NotAnAllowance> {
        let service =
            |port: &str, protocol| Some(Self::HostService(port.parse().ok().filter(|it| *it > 0)?, protocol));
        let read = match text.split_once(':') {
            None => (text == "low-ports").then_some(Self::LowPorts),
            Some(("host", port)) => match port.split_once('/').unwrap_or((port, "tcp")) {
                (port, "tcp") => service(port, Protocol::Tcp),
                (port, "udp") => service(port, Protocol::Udp),
                _ => None,
            },
            Some(("projects", pair)) => pair
                .split_once('+')
                .filter(|(one, other)| one != other)
                .map(|(one, other)| Self::projects(one, other)),
            Some(_) => None,
        };
        read.ok_or(NotAnAllowance)
    }
}
