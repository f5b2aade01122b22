//! Connects a resource to its peer, and changes the options of that connection.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use holm_model::NodeId;
use serde::{Deserialize, Serialize};

use super::copy_files::CopyFiles;
use super::proc_drbd::{self, Connection, State};
use super::programs::Program;
use super::session::Session;
use super::{Error, summary};

/// A dead peer is detected after 3 s, and a peer whose disk hangs after 6 s. The default of `max-buffers` would limit a
/// resynchronisation to 40 MiB/s.
const OPTIONS: [&str; 9] = [
    "--protocol=C",
    "--ping-int=1",
    "--ping-timeout=20",
    "--timeout=30",
    "--connect-int=4",
    "--ko-count=2",
    "--max-buffers=16384",
    "--verify-alg=sha256",
    "--cram-hmac-alg=sha256",
];

/// The other end of a resource's connection.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    pub node: NodeId,
    pub local: SocketAddr,
    pub remote: SocketAddr,
    /// Both nodes must have the same secret. It can have any length.
    pub secret: String,
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, local, remote, secret: _ } = self;
        f.debug_struct("Peer")
            .field("node", node)
            .field("local", local)
            .field("remote", remote)
            .finish_non_exhaustive()
    }
}

impl Session {
    pub fn connect(&mut self, files: &CopyFiles, peer: &Peer, discard: bool) -> Result<(), Error> {
        self.require_volumes()?;
        if !summary::is_stand_alone(&self.states()?) {
            return if self.notes.peer.as_ref() == Some(peer) { Ok(()) } else { Err(Error::NotStandAlone) };
        }
        self.keep_differing_blocks(files)?;
        self.finish_resuming()?;
        self.note(|notes| (notes.peer, notes.has_allowed_two_primaries) = (Some(peer.clone()), false))?;
        // DRBD accepts at most 63 characters.
        let secret = format!("--shared-secret={}", &blake3::hash(peer.secret.as_bytes()).to_hex()[..48]);
        let (local, remote) = (address(peer.local), address(peer.remote));
        let mut arguments =
            vec!["connect", self.name.as_str(), local.as_str(), remote.as_str(), secret.as_str()];
        arguments.extend(OPTIONS);
        arguments.extend(discard.then_some("--discard-my-data"));
        self.drbdsetup(&arguments)
    }

    /// Always forced. After an orderly disconnection, a primary would continue alone without holding its I/O.
    pub fn disconnect(&self) -> Result<(), Error> {
        if summary::is_stand_alone(&self.states()?) {
            return Ok(());
        }
        match self.on_connection("disconnect", &["--force"]) {
            // DRBD has given up the connection by itself meanwhile.
            Err(_) if summary::is_stand_alone(&self.states()?) => Ok(()),
            outcome => outcome,
        }
    }

    /// While the nodes are connected, DRBD applies the change to both.
    pub fn allow_two_primaries(&mut self, on: bool) -> Result<(), Error> {
        if summary::is_stand_alone(&self.states()?) {
            return if on { Err(Error::NotConnected) } else { Ok(()) };
        }
        self.note(|notes| notes.has_allowed_two_primaries |= on)?;
        let option = if on { "--allow-two-primaries=yes" } else { "--allow-two-primaries=no" };
        self.on_connection("net-options", &["--protocol=C", option])?;
        Ok(self.note(|notes| notes.has_allowed_two_primaries = on)?)
    }

    /// Starts a process only during a migration. If only the peer has set the option, this node learns of it when both are primary.
    pub fn allows_two_primaries(&mut self, states: &[State]) -> Result<bool, Error> {
        let allows = if states.iter().any(|state| state.is_primary && state.peer_is_primary) {
            true
        } else {
            self.notes.has_allowed_two_primaries
                && !summary::is_stand_alone(states)
                && shows_two_primaries(&self.run(Program::Drbdsetup, &["show", self.name.as_str()])?)
        };
        self.note(|notes| notes.has_allowed_two_primaries = allows)?;
        Ok(allows)
    }

    pub fn verify(&mut self) -> Result<(), Error> {
        self.require_volumes()?;
        self.note(|notes| notes.is_stopping_verification = false)?;
        // By default, DRBD continues where an interrupted verification stopped.
        self.on_minors("verify", &["--start=0"], |state| !state.is_verifying())
    }

    /// Sets the end ahead of the requests that are under way. DRBD's sender would sleep for 100 ms on each reply beyond the end,
    /// and the guest's writes wait for the same thread.
    pub fn stop_verifying(&mut self) -> Result<(), Error> {
        if self.notes.is_stopping_verification {
            return Ok(());
        }
        let margin_bytes = self.notes.resync_rate_bytes_per_s.min(1 << 30) * 2 + (64 << 20);
        for volume in &self.notes.volumes {
            // The position is read for each minor, because it advances while a command runs.
            if let Some(minor) = proc_drbd::read()?.get(&volume.minor)
                && minor.state.connection == Connection::VerifySource
                && let Some((left, total)) = minor.work
            {
                let end = format!("--stop={}k", (total.saturating_sub(left) + margin_bytes) >> 10);
                // Near its end, the verification could finish first, and the command would start another one.
                if left > margin_bytes {
                    self.on_minor("verify", volume.minor, &[end.as_str()])?;
                }
            }
        }
        Ok(self.note(|notes| notes.is_stopping_verification = true)?)
    }

    fn on_connection(&self, command: &str, options: &[&str]) -> Result<(), Error> {
        let peer = self.notes.peer.as_ref().ok_or(Error::NotConnected)?;
        let (local, remote) = (address(peer.local), address(peer.remote));
        self.drbdsetup(&[&[command, local.as_str(), remote.as_str()][..], options].concat())
    }
}

fn address(socket: SocketAddr) -> String {
    match socket.ip().to_canonical() {
        IpAddr::V4(ip) => format!("ipv4:{ip}:{}", socket.port()),
        IpAddr::V6(ip) => format!("ipv6:[{ip}]:{}", socket.port()),
    }
}

/// `drbdsetup show` prints only the options that differ from their defaults.
fn shows_two_primaries(shown: &str) -> bool {
    shown.lines().any(|line| line.split_whitespace().eq(["allow-two-primaries", "yes;"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_name_their_family() {
        let formatted = ["192.0.2.1:17000", "[2001:db8::1]:17001", "[::ffff:192.0.2.1]:17002"]
            .map(|text| address(text.parse().expect("address")));
        assert_eq!(formatted, ["ipv4:192.0.2.1:17000", "ipv6:[2001:db8::1]:17001", "ipv4:192.0.2.1:17002"]);
    }

    #[test]
    fn two_primaries_are_found_in_the_configuration() {
        let shown = include_str!("captured/show.txt");
        assert!(shows_two_primaries(shown));
        assert!(!shows_two_primaries(&shown.replace("allow-two-primaries", "use-rle")));
    }
}
