//! Tries many connections at once, and finds out which of them pass.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use holm_model::security_group::{ICMP, TCP, UDP, protocol_name};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrStorage};

use super::site::{Site, address};
use crate::dual_stack;
use crate::namespace::{Namespace, PATIENCE};

pub const TCP_PORTS: [u16; 3] = [22, 80, 5432];
pub const UDP_PORTS: [u16; 2] = [123, 514];

/// The time that refused calls get to pass after all allowed ones did.
const GRACE: Duration = Duration::from_millis(100);
/// The time after which calls without an answer are made again.
const ROUND: Duration = Duration::from_millis(700);

/// A connection between two hosts of the site.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    pub from: &'static str,
    pub to: &'static str,
    pub protocol: u8,
    pub port: u16,
    pub is_ipv6: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Result {
    Allowed,
    Refused,
    /// A datagram arrived, but its answer did not.
    OneWay,
}

/// Servers that accept connections and echo datagrams, until this is dropped.
#[derive(Default)]
pub struct Servers {
    /// The numbers in the datagrams that have arrived.
    arrived: Arc<Mutex<BTreeSet<u64>>>,
    running: Vec<UnixStream>,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let port = if self.protocol == ICMP { String::new() } else { format!("/{}", self.port) };
        let service = protocol_name(self.protocol) + &port;
        write!(f, "{:6} -> {:6} {service:8} IPv{}", self.from, self.to, if self.is_ipv6 { 6 } else { 4 })
    }
}

impl Servers {
    pub fn allow_pings(host: &Namespace) {
        host.run(|| std::fs::write("/proc/sys/net/ipv4/ping_group_range", "0 0")).expect("a setting");
    }

    pub fn start(&mut self, host: &Namespace) {
        Self::allow_pings(host);
        let (tcp, udp) = (
            TCP_PORTS.map(|it| dual_stack::listen(host, it)),
            UDP_PORTS.map(|it| dual_stack::receiver(host, it)),
        );
        let ((running, stop), arrived) =
            (UnixStream::pair().expect("two sockets"), Arc::clone(&self.arrived));
        std::thread::spawn(move || serve(&tcp, &udp, &stop, &arrived));
        self.running.push(running);
    }
}

fn serve(tcp: &[TcpListener], udp: &[UdpSocket], stop: &UnixStream, arrived: &Mutex<BTreeSet<u64>>) {
    let mut datagram = [0; 9000];
    loop {
        let all =
            [stop.as_fd()].into_iter().chain(tcp.iter().map(AsFd::as_fd)).chain(udp.iter().map(AsFd::as_fd));
        let mut all: Vec<PollFd<'_>> = all.map(|socket| PollFd::new(socket, PollFlags::POLLIN)).collect();
        let _ = poll(&mut all, PollTimeout::NONE);
        let mut is_ready = all.iter().map(|socket| socket.any() == Some(true));
        if is_ready.next() == Some(true) {
            return;
        }
        for (listener, _) in tcp.iter().zip(&mut is_ready).filter(|(_, is_ready)| *is_ready) {
            let Ok((stream, _)) = listener.accept() else { continue };
            let _ = stream.set_read_timeout(Some(PATIENCE));
            std::thread::spawn(move || std::io::copy(&mut &stream, &mut &stream));
        }
        for (socket, _) in udp.iter().zip(&mut is_ready).filter(|(_, is_ready)| *is_ready) {
            let Ok((length, from)) = socket.recv_from(&mut datagram) else { continue };
            arrived
                .lock()
                .unwrap()
                .extend(datagram[..length].first_chunk().map(|it| u64::from_be_bytes(*it)));
            let _ = socket.send_to(&datagram[..length], from);
        }
    }
}

impl Call {
    /// Sends the first packet. None if the caller has no route.
    fn begin(&self, site: &Site, number: u64) -> Option<OwnedFd> {
        let family = if self.is_ipv6 { AddressFamily::Inet6 } else { AddressFamily::Inet };
        let (kind, protocol, content) = match (self.protocol, self.is_ipv6) {
            (TCP, _) => (SockType::Stream, SockProtocol::Tcp, None),
            (UDP, _) => (SockType::Datagram, SockProtocol::Udp, Some(number.to_be_bytes())),
            (_, false) => (SockType::Datagram, SockProtocol::Icmp, Some([8, 0, 0, 0, 0, 0, 0, 1])),
            (_, true) => (SockType::Datagram, SockProtocol::IcmpV6, Some([128, 0, 0, 0, 0, 0, 0, 1])),
        };
        let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
        let socket =
            site.host(self.from).run(|| socket::socket(family, kind, flags, protocol)).expect("a socket");
        let to = SockaddrStorage::from(SocketAddr::new(address(self.to, self.is_ipv6), self.port));
        let connected = socket::connect(socket.as_raw_fd(), &to);
        match content {
            Some(content) => socket::send(socket.as_raw_fd(), &content, MsgFlags::empty()).is_ok(),
            None => matches!(connected, Ok(()) | Err(nix::errno::Errno::EINPROGRESS)),
        }
        .then_some(socket)
    }

    fn is_answered(&self, socket: &OwnedFd) -> bool {
        match self.protocol {
            TCP => socket::getpeername::<SockaddrStorage>(socket.as_raw_fd()).is_ok(),
            _ => socket::recv(socket.as_raw_fd(), &mut [0; 8], MsgFlags::empty()).is_ok(),
        }
    }
}

/// Makes the calls until all that one of the `expected` lists allows have passed, or patience ends.
pub fn observe(site: &Site, calls: &[Call], expected: &[&[Result]]) -> Vec<Result> {
    static NUMBERS: AtomicU64 = AtomicU64::new(0);
    let first = NUMBERS.fetch_add(calls.len() as u64, Ordering::Relaxed);
    let (mut results, begun) = (vec![Result::Refused; calls.len()], Instant::now());
    let is_complete = |results: &[Result]| {
        let has_passed =
            |(expected, result): (&Result, &Result)| *expected != Result::Allowed || result == expected;
        expected.iter().any(|expected| expected.iter().zip(results).all(has_passed))
    };
    loop {
        let open = (0..calls.len()).filter(|n| results[*n] != Result::Allowed);
        let sockets: Vec<_> =
            open.filter_map(|n| Some((n, calls[n].begin(site, first + n as u64)?))).collect();
        let mut end = Instant::now() + ROUND;
        while Instant::now() < end {
            std::thread::sleep(Duration::from_millis(10));
            for (n, _) in sockets.iter().filter(|(n, socket)| calls[*n].is_answered(socket)) {
                results[*n] = Result::Allowed;
            }
            if is_complete(&results) {
                end = end.min(Instant::now() + GRACE);
            }
        }
        if is_complete(&results) || begun.elapsed() > PATIENCE {
            break;
        }
    }
    let arrived = site.servers.arrived.lock().unwrap();
    let is_one_way = |n: u64, result| result == Result::Refused && arrived.contains(&n);
    (first..)
        .zip(results)
        .map(|(n, result)| if is_one_way(n, result) { Result::OneWay } else { result })
        .collect()
}

/// Checks that exactly the expected calls pass.
#[track_caller]
pub fn check(site: &Site, table: &[(Call, Result)], when: &str) {
    let (calls, expected): (Vec<Call>, Vec<Result>) = table.iter().copied().unzip();
    let observed = observe(site, &calls, &[&expected]);
    let wrong = table.iter().zip(observed).filter(|((_, expected), observed)| expected != observed);
    let wrong: String =
        wrong.map(|((call, expected), is)| format!("{call}: {is:?}, not {expected:?}\n")).collect();
    assert!(wrong.is_empty(), "{when}:\n{wrong}");
}
