//! Opens a TCP listener, and explains a failure to do so.

use std::io;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::anyhow;
use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::{TcpListener, TcpSocket};

use crate::health::{HostAddress, host_addresses};

/// Most connections that wait to be accepted, if `net.core.somaxconn` allows as many.
const BACKLOG: u32 = 2048;

/// Listens on `address`. Tokio's own backlog is 128: of more clients that come at once, Linux lets the rest try again after a second.
/// If the host `lacks_address`, connections arrive as soon as it returns.
pub fn bind(address: SocketAddr, lacks_address: bool) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    if lacks_address {
        setsockopt(&socket, sockopt::IpFreebind, &true)?;
    }
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The error of a service that cannot listen: names the line of the settings with the address, and the remedy.
pub fn bind_error(service: &str, address: SocketAddr, settings: &Path, error: io::Error) -> anyhow::Error {
    let here = host_addresses().unwrap_or_default();
    explain(&here, service, address, settings, error)
}

fn explain(
    here: &[HostAddress],
    service: &str,
    address: SocketAddr,
    settings: &Path,
    error: io::Error,
) -> anyhow::Error {
    let line = format!("`{service}.listen` in {}", settings.display());
    match error.kind() {
        io::ErrorKind::AddrNotAvailable => {
            let here: Vec<_> =
                here.iter().map(|carrier| format!("{} ({})", carrier.address, carrier.interface)).collect();
            let here = here.join(", ");
            anyhow!(
                "{line} is {address}, but this host does not have that address. Its addresses are {here}. To change the \
                 setting, run `holmd set-address --{service}-listen IP:PORT`. The other nodes are updated automatically. If \
                 they have also moved, add `--member NAME=HOST:PORT` for one of them"
            )
        }
        io::ErrorKind::AddrInUse => {
            anyhow!(
                "{line} is {address}, but another process already listens there. Stop that process, or choose another port"
            )
        }
        _ => anyhow::Error::from(error).context(format!("cannot listen on {address}, which is {line}")),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::net::TcpStream;

    use super::*;

    #[test]
    fn missing_listen_address_is_refused_with_its_setting_and_the_addresses_of_the_host() {
        let carrier = |interface: &str, address: &str| HostAddress {
            interface: interface.to_owned(),
            address: address.parse().unwrap(),
            is_up: true,
            has_carrier: true,
        };
        let here = [carrier("lo", "127.0.0.1"), carrier("eth0", "192.0.2.7")];
        let refusal = |kind: io::ErrorKind| {
            let (lost, settings) = ("192.0.2.1:7461".parse().unwrap(), Path::new("/var/lib/holm/holmd.toml"));
            explain(&here, "peer", lost, settings, kind.into()).to_string()
        };
        assert_eq!(
            refusal(io::ErrorKind::AddrNotAvailable),
            "`peer.listen` in /var/lib/holm/holmd.toml is 192.0.2.1:7461, but this host does not have that address. Its addresses \
             are 127.0.0.1 (lo), 192.0.2.7 (eth0). To change the setting, run `holmd set-address --peer-listen IP:PORT`. The other \
             nodes are updated automatically. If they have also moved, add `--member NAME=HOST:PORT` for one of them"
        );
        assert!(refusal(io::ErrorKind::AddrInUse).ends_with("Stop that process, or choose another port"));
    }

    #[tokio::test]
    async fn three_hundred_clients_connect_before_the_first_is_accepted() {
        let listener = bind(([127, 0, 0, 1], 0).into(), false).unwrap();
        let clients = (0..300).map(|_| TcpStream::connect(listener.local_addr().unwrap()));
        let connected =
            tokio::time::timeout(Duration::from_secs(30), futures::future::try_join_all(clients)).await;
        assert_eq!(connected.unwrap().unwrap().len(), 300);
    }
}
