//! Sends messages to nftables in the network namespace where the connection was opened.

use std::io;
use std::ops::Deref;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use netlink_sys::{Socket, SocketAddr};
use nix::libc::NETLINK_NETFILTER;

use super::attributes::{self, Attributes};
use super::table::{Family, Message, NEW_TABLE, Table, read_comment};

/// An existing table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExistingTable {
    pub family: Family,
    pub name: String,
    pub comment: String,
}

/// A connection to nftables.
pub struct Nftables;

const HEADER: usize = 16;
/// Bytes of family, version and resource, which come before the attributes.
const PREFIX: usize = 4;
const NFTABLES: u16 = 10;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;
const REQUEST: u16 = 1;
pub(super) const ACKNOWLEDGE: u16 = 4;
pub(super) const DUMP: u16 = 0x300;
const ERROR: u16 = 2;
const DONE: u16 = 3;
const GET_TABLE: u8 = 1;
pub(super) const GET_RULE: u8 = 7;
/// Number that means all families.
pub(super) const ANY: u8 = 0;
/// How long after a transaction the kernel may still be freeing the old rules.
const CLEANUP: Duration = Duration::from_secs(1);

static LAST_TRANSACTION: Mutex<Option<Instant>> = Mutex::new(None);

impl Nftables {
    /// Applies all messages at once, or none of them.
    ///
    /// # Errors
    /// When the kernel refuses a message.
    pub fn transact(messages: &[Message]) -> io::Result<()> {
        let socket = open()?;
        let mut bytes = Vec::new();
        // The messages of a batch's start and end have the subsystem in place of the resource.
        let subsystem = [0, 0, 0, NFTABLES as u8];
        write(&mut bytes, BATCH_BEGIN, REQUEST, 0, subsystem, &[]);
        let last = u32::try_from(messages.len()).map_err(io::Error::other)?;
        for (sequence, message) in (1..).zip(messages) {
            let flags = REQUEST | message.flags | if sequence == last { ACKNOWLEDGE } else { 0 };
            let prefix = [message.family as u8, 0, 0, 0];
            let kind = NFTABLES << 8 | u16::from(message.kind);
            write(&mut bytes, kind, flags, sequence, prefix, &message.attributes.0);
        }
        write(&mut bytes, BATCH_END, REQUEST, last + 1, subsystem, &[]);
        send(&socket, &bytes)?;
        *LAST_TRANSACTION.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        // Errors come in the order of their messages; the last message is always answered, unless the batch fails as a
        // whole.
        let mut refused = Ok(());
        loop {
            let (answer, _) = socket.recv_from_full()?;
            for (kind, sequence, body) in messages_in(&answer) {
                if kind != ERROR {
                    continue;
                }
                let error = error_in(body);
                if error.is_err() && refused.is_ok() {
                    refused = error;
                }
                if sequence == last || sequence == 0 {
                    return refused;
                }
            }
        }
    }

    /// A number that changes with every change of any rule on this host.
    ///
    /// # Errors
    /// When the kernel has no nftables, or this process may not ask.
    pub fn generation() -> io::Result<u32> {
        const GET_GENERATION: u8 = 16;
        let mut generation = 0;
        ask(NFTABLES, GET_GENERATION, ACKNOWLEDGE, ANY, &Attributes::default(), |_, _, body| {
            let number = attributes::read(body).find(|(kind, _)| *kind == 1).map(|(_, number)| number);
            generation = number.and_then(|number| number.try_into().ok()).map_or(0, u32::from_be_bytes);
        })?;
        Ok(generation)
    }

    /// The names of all tables of a family.
    ///
    /// # Errors
    /// When the kernel has no nftables, or this process may not ask.
    pub fn table_names(family: Family) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        dump(GET_TABLE, family as u8, &Attributes::default(), |_, _, body| {
            names.extend(attributes::find(body, 1).map(|name| text(name).to_owned()));
        })?;
        Ok(names)
    }

    /// The tables called `name`, at most one of each family.
    ///
    /// # Errors
    /// When the kernel has no nftables, or this process may not ask.
    pub fn tables(name: &str) -> io::Result<Vec<ExistingTable>> {
        let mut tables = Vec::new();
        dump(GET_TABLE, ANY, &Attributes::default(), |kind, family, body| {
            let family = match family {
                1 => Family::Inet,
                2 => Family::Ipv4,
                7 => Family::Bridge,
                10 => Family::Ipv6,
                _ => return,
            };
            let of =
                |wanted| attributes::read(body).find(|(kind, _)| *kind == wanted).map(|(_, value)| value);
            if kind == NEW_TABLE && of(1).is_some_and(|found| text(found) == name) {
                let comment = of(6).and_then(read_comment).unwrap_or_default().to_owned();
                tables.push(ExistingTable { family, name: name.to_owned(), comment });
            }
        })?;
        Ok(tables)
    }
}

impl ExistingTable {
    /// Whether this is `table`, unchanged as far as a cheap check can tell.
    ///
    /// # Errors
    /// When the kernel does not list its rules.
    pub fn is(&self, table: &Table) -> io::Result<bool> {
        if self.family != table.family || self.comment != table.fingerprint() {
            return Ok(false);
        }
        let mut rules = 0;
        dump(GET_RULE, self.family as u8, &Attributes::default().text(1, &self.name), |_, _, _| rules += 1)?;
        Ok(rules == table.count_rules())
    }
}

/// Text up to its zero byte.
pub(super) fn text(bytes: &[u8]) -> &str {
    let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    std::str::from_utf8(text).unwrap_or_default()
}

/// Calls `each` with kind, family and attributes of every listed entry.
pub(super) fn dump(
    kind: u8,
    family: u8,
    filter: &Attributes,
    each: impl FnMut(u8, u8, &[u8]),
) -> io::Result<()> {
    ask(NFTABLES, kind, DUMP, family, filter, each)
}

/// Sends one request to a subsystem of netfilter, and calls `each` for every answer.
pub(super) fn ask(
    subsystem: u16,
    kind: u8,
    flags: u16,
    family: u8,
    filter: &Attributes,
    mut each: impl FnMut(u8, u8, &[u8]),
) -> io::Result<()> {
    let socket = open()?;
    let mut bytes = Vec::new();
    write(&mut bytes, subsystem << 8 | u16::from(kind), REQUEST | flags, 1, [family, 0, 0, 0], &filter.0);
    send(&socket, &bytes)?;
    loop {
        let (answer, _) = socket.recv_from_full()?;
        for (kind, _, body) in messages_in(&answer) {
            match kind {
                DONE => return Ok(()),
                ERROR => return error_in(body),
                _ => {
                    if let Some((prefix, attributes)) = body.split_first_chunk::<PREFIX>() {
                        each(kind.to_le_bytes()[0], prefix[0], attributes);
                    }
                }
            }
        }
    }
}

/// A socket that is closed by another thread after a recent transaction. Closing any netfilter socket then blocks until the kernel
/// has freed the old rules, which takes about 10 ms. The new rules are already in force by then.
struct Connection(Option<Socket>);

impl Deref for Connection {
    type Target = Socket;

    fn deref(&self) -> &Socket {
        self.0.as_ref().expect("the socket is taken only when it is dropped")
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let last = *LAST_TRANSACTION.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_none_or(|at| at.elapsed() >= CLEANUP) {
            return;
        }
        let socket = self.0.take();
        // If no thread can be started, the socket is closed here.
        let _ = std::thread::Builder::new().name("nft-close".to_owned()).spawn(move || drop(socket));
    }
}

fn open() -> io::Result<Connection> {
    let socket = Socket::new(NETLINK_NETFILTER)?;
    socket.bind_auto()?;
    // Answers to a refused message do not repeat it.
    socket.set_cap_ack(true)?;
    Ok(Connection(Some(socket)))
}

/// A batch is one datagram, whatever its size.
fn send(socket: &Socket, bytes: &[u8]) -> io::Result<()> {
    use nix::sys::socket::{
        setsockopt,
        sockopt::{SndBuf, SndBufForce},
    };
    let room = (bytes.len() + 4096).max(1 << 17);
    // Without the privilege, the kernel grants as much as `net.core.wmem_max` allows.
    let _ = setsockopt(socket, SndBufForce, &room).or_else(|_| setsockopt(socket, SndBuf, &room));
    let sent = socket.send_to(bytes, &SocketAddr::new(0, 0), 0)?;
    if sent == bytes.len() {
        Ok(())
    } else {
        Err(io::Error::other("nftables accepted only part of a message"))
    }
}

fn write(into: &mut Vec<u8>, kind: u16, flags: u16, sequence: u32, prefix: [u8; PREFIX], attributes: &[u8]) {
    let length = u32::try_from(HEADER + PREFIX + attributes.len()).expect("a message is shorter than 4 GiB");
    into.extend(length.to_ne_bytes());
    into.extend(kind.to_ne_bytes());
    into.extend(flags.to_ne_bytes());
    into.extend(sequence.to_ne_bytes());
    into.extend([0; 4]);
    into.extend(prefix);
    into.extend(attributes);
}

/// Kind, sequence number and body of each message.
fn messages_in(mut bytes: &[u8]) -> impl Iterator<Item = (u16, u32, &[u8])> {
    std::iter::from_fn(move || {
        let header = bytes.first_chunk::<HEADER>()?;
        let [a, b, c, d, e, f, _, _, g, h, i, j, ..] = *header;
        let length = usize::try_from(u32::from_ne_bytes([a, b, c, d])).ok()?;
        let body = bytes.get(HEADER..length)?;
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((u16::from_ne_bytes([e, f]), u32::from_ne_bytes([g, h, i, j]), body))
    })
}

fn error_in(body: &[u8]) -> io::Result<()> {
    let code = body.first_chunk().map_or(0, |code| i32::from_ne_bytes(*code));
    if code == 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(-code)) }
}
