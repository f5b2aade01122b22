//! Places for connections of which the other end has not asked for anything yet. A crowd of silent connections fills the
//! places and nothing else: each new connection takes the place of an idle one, first of the address that holds most.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The places of one listener. Clones share them.
#[derive(Clone, Debug)]
pub struct ConnectionSlots(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    most: usize,
    taken: Mutex<SlotTable>,
    freed: Notify,
}

#[derive(Debug, Default)]
struct SlotTable {
    next: u64,
    connections: BTreeMap<u64, Connection>,
    by_address: BTreeMap<IpAddr, AddressSlots>,
}

/// The places that one address holds.
#[derive(Debug, Default)]
struct AddressSlots {
    places: usize,
    /// Its idle connections, by their `idle_since`.
    idle: BTreeMap<u64, u64>,
}

#[derive(Debug)]
struct Connection {
    from: IpAddr,
    /// Grows with the time at which the connection last became idle.
    idle_since: u64,
    lost: CancellationToken,
}

impl ConnectionSlots {
    /// Places for `most` connections.
    pub fn new(most: usize) -> Self {
        Self(Arc::new(Shared { most, taken: Mutex::default(), freed: Notify::new() }))
    }

    /// Takes a place for a connection from `from`. While all are taken, an idle connection loses its place; while all of them
    /// are busy, the call waits.
    pub async fn enter(&self, from: IpAddr) -> ConnectionSlot {
        let from = site(from);
        loop {
            let freed = self.0.freed.notified();
            if let Some(place) = self.try_enter(from) {
                return place;
            }
            freed.await;
        }
    }

    fn try_enter(&self, from: IpAddr) -> Option<ConnectionSlot> {
        let mut taken = self.0.taken.lock();
        if taken.connections.len() >= self.0.most {
            let id = taken.longest_idle()?;
            let connection = taken.remove(id).expect("it was found a moment ago");
            connection.lost.cancel();
        }
        taken.next += 1;
        let (id, lost) = (taken.next, CancellationToken::new());
        let connection = Connection { from, idle_since: id, lost: lost.clone() };
        taken.connections.insert(id, connection);
        let held = taken.by_address.entry(from).or_default();
        held.places += 1;
        held.idle.insert(id, id);
        Some(ConnectionSlot { shared: Arc::clone(&self.0), id, lost })
    }
}

impl SlotTable {
    /// The connection that loses its place next: of the address that holds most places, the one that has been idle longest.
    fn longest_idle(&self) -> Option<u64> {
        let each = self
            .by_address
            .values()
            .filter_map(|held| Some((Reverse(held.places), held.idle.first_key_value()?)));
        each.min().map(|(_, (_, id))| *id)
    }

    fn set_busy(&mut self, id: u64, is_busy: bool) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let held =
            self.by_address.get_mut(&connection.from).expect("each connection is counted for its address");
        held.idle.remove(&connection.idle_since);
        if !is_busy {
            self.next += 1;
            connection.idle_since = self.next;
            held.idle.insert(self.next, id);
        }
    }

    fn remove(&mut self, id: u64) -> Option<Connection> {
        let connection = self.connections.remove(&id)?;
        if let Some(held) = self.by_address.get_mut(&connection.from) {
            held.idle.remove(&connection.idle_since);
            held.places -= 1;
            if held.places == 0 {
                self.by_address.remove(&connection.from);
            }
        }
        Some(connection)
    }
}

/// The network that an address belongs to: a host has a whole /64 of IPv6 addresses for itself.
fn site(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

/// The place of one connection, free again when it is dropped.
#[derive(Debug)]
pub struct ConnectionSlot {
    shared: Arc<Shared>,
    id: u64,
    lost: CancellationToken,
}

impl ConnectionSlot {
    /// Waits until the connection has lost its place, and must end.
    pub async fn lost(&self) {
        self.lost.cancelled().await;
    }

    /// Keeps the place until the guard is dropped, whoever comes.
    pub fn keep(self: &Arc<Self>) -> BusyGuard {
        self.set_busy(true);
        BusyGuard(Arc::clone(self))
    }

    fn set_busy(&self, is_busy: bool) {
        self.shared.taken.lock().set_busy(self.id, is_busy);
        if !is_busy {
            self.shared.freed.notify_waiters();
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let _ = self.shared.taken.lock().remove(self.id);
        self.shared.freed.notify_waiters();
    }
}

/// Keeps a place while its connection is busy.
#[derive(Debug)]
pub struct BusyGuard(Arc<ConnectionSlot>);

impl Drop for BusyGuard {
    fn drop(&mut self) {
        self.0.set_busy(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_lost(place: &ConnectionSlot) -> bool {
        place.lost.is_cancelled()
    }

    fn address(last: u8) -> IpAddr {
        [192, 0, 2, last].into()
    }

    #[tokio::test]
    async fn crowd_from_one_address_loses_its_own_places_only() {
        let places = ConnectionSlots::new(3);
        let customer = places.enter(address(1)).await;
        let crowd = [places.enter(address(2)).await, places.enter(address(2)).await];
        let third = places.enter(address(2)).await;
        assert_eq!([&customer, &crowd[0], &crowd[1], &third].map(is_lost), [false, true, false, false]);
    }

    #[tokio::test]
    async fn busy_connection_keeps_its_place_and_the_next_one_waits() {
        let places = ConnectionSlots::new(1);
        let first = Arc::new(places.enter(address(1)).await);
        let kept = first.keep();
        let second = tokio::spawn({
            let places = places.clone();
            async move { places.enter(address(2)).await }
        });
        tokio::task::yield_now().await;
        assert!(!second.is_finished() && !is_lost(&first));
        drop(kept);
        let second = second.await.expect("it enters");
        assert!(is_lost(&first) && !is_lost(&second));
    }

    #[test]
    fn host_with_many_ipv6_addresses_is_one_address() {
        let site_of = |text: &str| site(text.parse().expect("an address"));
        assert_eq!(site_of("2001:db8::1"), site_of("2001:db8::ffff:1"));
        assert_ne!(site_of("2001:db8::1"), site_of("2001:db8:0:1::1"));
        assert_eq!(site_of("::ffff:192.0.2.1"), address(1));
    }

    #[tokio::test]
    async fn connection_counts_as_idle_from_the_end_of_its_last_request() {
        let places = ConnectionSlots::new(2);
        let first = Arc::new(places.enter(address(1)).await);
        let second = places.enter(address(1)).await;
        drop(first.keep());
        let third = places.enter(address(1)).await;
        assert_eq!([&*first, &second, &third].map(is_lost), [false, true, false]);
    }
}
