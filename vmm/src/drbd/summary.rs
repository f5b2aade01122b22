//! Combines the states of a resource's minors into one [`Status`] that overstates none of them.

use holm_model::NodeId;
use holm_model::mirror::status::DiskState::{
    Consistent, Diskless, Inconsistent, Outdated, Unknown, UpToDate,
};
use holm_model::mirror::status::{DiskState, Link, Status};

use super::proc_drbd::{Connection, State};

/// The status of a resource whose connection, if it has one, is configured for `peer`. The caller sets `held` and `fencing`.
pub fn status(states: &[State], peer: NodeId) -> Status {
    let link = if is_stand_alone(states) {
        Link::StandAlone
    } else if states.iter().all(State::is_connected) {
        Link::Connected(peer)
    } else {
        Link::Connecting(peer)
    };
    Status {
        primary: states.iter().any(|state| state.is_primary),
        link,
        disk: worst_disk(states),
        peer_disk: peer_disk(states),
        ..Status::DOWN
    }
}

pub fn is_stand_alone(states: &[State]) -> bool {
    states.iter().all(|state| state.connection == Connection::StandAlone)
}

pub fn is_suspended(states: &[State]) -> bool {
    states.iter().any(|state| state.is_suspended)
}

pub fn is_partly_primary(states: &[State]) -> bool {
    states.iter().any(|state| state.is_primary) && !states.iter().all(|state| state.is_primary)
}

/// Whether some minor reaches no `UpToDate` disk.
pub fn lacks_data(states: &[State]) -> bool {
    states.iter().any(|state| state.disk != UpToDate && state.peer_disk != UpToDate)
}

fn worst_disk(states: &[State]) -> DiskState {
    let mut worst_first = [Diskless, Inconsistent, Outdated, Unknown, Consistent, UpToDate].into_iter();
    worst_first.find(|disk| states.iter().any(|state| state.disk == *disk)).unwrap_or(Diskless)
}

/// An `Inconsistent` peer proves that DRBD has chosen this copy (rule 31b). That must hold for every disk, so a mixture is `Unknown`.
fn peer_disk(states: &[State]) -> DiskState {
    match states.first() {
        _ if states.iter().any(|state| state.peer_disk == Diskless) => Diskless,
        Some(first) if states.iter().all(|state| state.peer_disk == first.peer_disk) => first.peer_disk,
        Some(_) | None => Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    fn connected(disk: DiskState, peer_disk: DiskState) -> State {
        State { connection: Connection::Connected, disk, peer_disk, ..State::UNCONFIGURED }
    }

    #[test]
    fn resource_without_minors_is_down() {
        assert_eq!(status(&[], PEER), Status::DOWN);
    }

    #[test]
    fn worst_local_disk_counts() {
        let disk = |other| status(&[connected(UpToDate, UpToDate), connected(other, UpToDate)], PEER).disk;
        assert_eq!([UpToDate, Inconsistent, Diskless].map(disk), [UpToDate, Inconsistent, Diskless]);
    }

    #[test]
    fn peer_is_inconsistent_only_if_all_its_disks_are() {
        let peer =
            |other| status(&[connected(UpToDate, Inconsistent), connected(UpToDate, other)], PEER).peer_disk;
        assert_eq!(
            [Inconsistent, UpToDate, Unknown, Diskless].map(peer),
            [Inconsistent, Unknown, Unknown, Diskless]
        );
    }

    #[test]
    fn link_is_connected_only_after_every_handshake() {
        let done = connected(UpToDate, UpToDate);
        let waiting = State { connection: Connection::Connecting, ..connected(UpToDate, Unknown) };
        assert_eq!(status(&[done, waiting], PEER).link, Link::Connecting(PEER));
        assert_eq!(status(&[done, done], PEER).link, Link::Connected(PEER));
    }

    #[test]
    fn one_primary_minor_makes_the_resource_primary() {
        let states = [State { is_primary: true, ..State::UNCONFIGURED }, State::UNCONFIGURED];
        assert!(status(&states, PEER).primary && is_partly_primary(&states));
    }
}
