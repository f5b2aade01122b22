//! Reads the state of every minor from `/proc/drbd`. This starts no process, and never waits for held I/O.

use std::collections::BTreeMap;
use std::io;

use holm_model::mirror::status::DiskState;

use super::Error;

pub const PATH: &str = "/proc/drbd";

/// The state of a minor's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Connection {
    StandAlone,
    /// The connection is configured, and the minor has not completed its handshake or has lost its peer.
    Connecting,
    Connected,
    Resynchronising,
    /// This node has started a verification.
    VerifySource,
    VerifyTarget,
}

/// The state of a minor, without its counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct State {
    pub connection: Connection,
    pub is_primary: bool,
    pub peer_is_primary: bool,
    pub disk: DiskState,
    pub peer_disk: DiskState,
    /// Whether I/O is held for any reason. This applies to the whole resource.
    pub is_suspended: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Minor {
    pub state: State,
    pub out_of_sync_bytes: u64,
    /// The requests that the peer has not acknowledged yet.
    pub pending: u64,
    /// The remaining and the total bytes of a resynchronisation or verification.
    pub work: Option<(u64, u64)>,
}

impl State {
    /// A minor without a disk and a connection, or one that does not exist.
    pub const UNCONFIGURED: Self = Self {
        connection: Connection::StandAlone,
        is_primary: false,
        peer_is_primary: false,
        disk: DiskState::Diskless,
        peer_disk: DiskState::Unknown,
        is_suspended: false,
    };

    pub fn has_disk(&self) -> bool {
        self.disk != DiskState::Diskless
    }

    pub fn is_connected(&self) -> bool {
        !matches!(self.connection, Connection::StandAlone | Connection::Connecting)
    }

    pub fn is_verifying(&self) -> bool {
        matches!(self.connection, Connection::VerifySource | Connection::VerifyTarget)
    }
}

impl Minor {
    pub const UNCONFIGURED: Self =
        Self { state: State::UNCONFIGURED, out_of_sync_bytes: 0, pending: 0, work: None };
}

/// All minors by their number. There are none if the module is not loaded.
pub fn read() -> Result<BTreeMap<u32, Minor>, Error> {
    match std::fs::read_to_string(PATH) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeMap::new()),
        text => parse(&text?),
    }
}

fn parse(text: &str) -> Result<BTreeMap<u32, Minor>, Error> {
    let mut minors: Vec<(u32, Minor)> = Vec::new();
    for line in text.lines() {
        let unknown = || Error::UnknownStatus(line.trim().to_owned());
        if let Some((number, rest)) = line.split_once(": cs:") {
            let minor = Minor { state: state(rest).ok_or_else(unknown)?, ..Minor::UNCONFIGURED };
            minors.push((number.trim().parse().map_err(|_| unknown())?, minor));
        } else if let Some((_, minor)) = minors.last_mut() {
            if let Some((_, kib)) = line.split_once(" oos:") {
                minor.out_of_sync_bytes = kib.trim().parse::<u64>().map_err(|_| unknown())? << 10;
                let pending = line.split(' ').find_map(|word| word.strip_prefix("pe:"));
                minor.pending = pending.and_then(|count| count.parse().ok()).unwrap_or(0);
            } else if line.starts_with("\t[") {
                minor.work = work(line);
            }
        }
    }
    Ok(minors.into_iter().collect())
}

/// Parses `Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----`.
fn state(text: &str) -> Option<State> {
    let mut words = text.split_whitespace();
    let connection = match words.next()? {
        "Unconfigured" => return Some(State::UNCONFIGURED),
        "StandAlone" => Connection::StandAlone,
        "Disconnecting" | "Unconnected" | "Timeout" | "BrokenPipe" | "NetworkFailure" | "ProtocolError"
        | "TearDown" | "WFConnection" | "WFReportParams" => Connection::Connecting,
        "Connected" => Connection::Connected,
        "StartingSyncS" | "StartingSyncT" | "WFBitMapS" | "WFBitMapT" | "WFSyncUUID" | "SyncSource"
        | "SyncTarget" | "PausedSyncS" | "PausedSyncT" | "Ahead" | "Behind" => Connection::Resynchronising,
        "VerifyS" => Connection::VerifySource,
        "VerifyT" => Connection::VerifyTarget,
        _ => return None,
    };
    let (role, peer_role) = words.next()?.strip_prefix("ro:")?.split_once('/')?;
    let (disk, peer_disk) = words.next()?.strip_prefix("ds:")?.split_once('/')?;
    Some(State {
        connection,
        is_primary: role == "Primary",
        peer_is_primary: peer_role == "Primary",
        disk: disk_state(disk)?,
        peer_disk: disk_state(peer_disk)?,
        is_suspended: words.next_back()?.starts_with('s'),
    })
}

fn disk_state(word: &str) -> Option<DiskState> {
    Some(match word {
        "Diskless" | "Attaching" | "Failed" | "Negotiating" => DiskState::Diskless,
        "Inconsistent" => DiskState::Inconsistent,
        "Outdated" => DiskState::Outdated,
        "DUnknown" => DiskState::Unknown,
        "Consistent" => DiskState::Consistent,
        "UpToDate" => DiskState::UpToDate,
        _ => return None,
    })
}

/// Parses the end of `[>....] sync'ed:  4.7% (1006272/1048576)K`.
fn work(line: &str) -> Option<(u64, u64)> {
    let (numbers, unit) = line.split_once('(')?.1.split_once(')')?;
    let (left, total) = numbers.split_once('/')?;
    let shift = if unit.starts_with('M') { 20 } else { 10 };
    Some((left.parse::<u64>().ok()? << shift, total.parse::<u64>().ok()? << shift))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resynchronisation_is_read_with_its_progress() {
        let minors = parse(include_str!("captured/resync.txt")).expect("parsed");
        let connected = State {
            connection: Connection::Connected,
            is_primary: true,
            peer_is_primary: false,
            disk: DiskState::UpToDate,
            peer_disk: DiskState::UpToDate,
            is_suspended: false,
        };
        assert_eq!(minors[&1000], Minor { state: connected, out_of_sync_bytes: 0, pending: 0, work: None });
        let state = State {
            connection: Connection::Resynchronising,
            is_primary: false,
            peer_disk: DiskState::Inconsistent,
            ..connected
        };
        let work = Some((1_030_422_528, 1_073_741_824));
        assert_eq!(minors[&1001], Minor { state, out_of_sync_bytes: 1_030_422_528, pending: 52, work });
    }

    #[test]
    fn minors_without_a_connection_have_no_protocol_column() {
        let minors = parse(include_str!("captured/alone.txt")).expect("parsed");
        assert_eq!(minors.keys().copied().collect::<Vec<_>>(), [3, 1000, 1001]);
        assert_eq!(minors[&3], Minor::UNCONFIGURED);
        assert_eq!(
            minors[&1000].state,
            State { is_primary: true, disk: DiskState::UpToDate, ..State::UNCONFIGURED }
        );
        assert_eq!(minors[&1000].out_of_sync_bytes, 4 << 20);
        assert_eq!(minors[&1001].state.disk, DiskState::Consistent);
    }

    #[test]
    fn held_io_and_verification_are_recognised() {
        let held = state("StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   s-----").expect("parsed");
        assert!(held.is_suspended);
        let verifying = state("VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate C r----s").expect("parsed");
        assert!(verifying.is_verifying() && verifying.is_connected() && !verifying.is_suspended);
        assert_eq!(
            work("\t[>....................] verified:  0.1% (8188/8192)M"),
            Some((8188 << 20, 8 << 30))
        );
    }

    #[test]
    fn unknown_state_is_an_error() {
        let parsed = parse("1000: cs:Connected ro:Primary/Secondary ds:Other/UpToDate C r-----\n");
        assert!(matches!(parsed, Err(Error::UnknownStatus(_))), "{parsed:?}");
    }
}
