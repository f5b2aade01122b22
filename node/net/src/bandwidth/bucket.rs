//! The token bucket (`tbf`) that delays the frames which leave an interface.

use netlink_packet_core::{DefaultNla, NLA_TYPE_MASK, Nla, NlasIterator};
use netlink_packet_route::tc::{TcAttribute, TcHandle, TcMessage, TcOption};
use nix::libc;

/// Marks a queue as Holm's, so that the queues that the kernel or an administrator adds are not removed.
pub const HANDLE: TcHandle = TcHandle::new(0x484d, 0);

/// Attributes of `tbf`, from `linux/pkt_sched.h`.
const PARAMETERS: u16 = 1;
const RATE_64: u16 = 4;
const BURST: u16 = 6;
/// Size of `struct tc_tbf_qopt`, and the offsets of its fields.
const PARAMETERS_BYTES: usize = 36;
const LINK_LAYER_AT: usize = 1;
const RATE_AT: usize = 8;
const LIMIT_AT: usize = 24;
const LINK_LAYER_ETHERNET: u8 = 1;

/// Traffic that may pass at once after a pause. It covers late timers on a busy host. The kernel splits offloaded
/// segments that are larger.
const BURST_MS: u64 = 10;
/// An Ethernet header with a VLAN tag. The kernel drops a frame that is larger than the burst.
const HEADER_BYTES: u64 = 18;
/// Longest wait in the queue. With a much shorter queue, TCP loses so many segments that it stays below the rate.
const QUEUE_MS: u64 = 50;
/// At low rates, the queue must still hold the first segments of a connection.
const QUEUE_MIN_BYTES: u64 = 32 << 10;
/// Limits the memory of the host that one guest can fill.
const QUEUE_MAX_BYTES: u64 = 16 << 20;

/// The settings of a token bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bucket {
    bytes_per_s: u64,
    burst_bytes: u32,
    /// Capacity of the queue, including the burst.
    limit_bytes: u32,
}

impl Bucket {
    /// The bucket that limits a guest with this MTU to a rate.
    pub fn new(bits_per_s: u64, mtu: u32) -> Self {
        let bytes_per_s = (bits_per_s / 8).max(1);
        let during = |ms: u64| bytes_per_s / 1000 * ms;
        let burst = during(BURST_MS).min(QUEUE_MAX_BYTES).max(2 * (u64::from(mtu) + HEADER_BYTES));
        let limit = burst + during(QUEUE_MS).clamp(QUEUE_MIN_BYTES, QUEUE_MAX_BYTES);
        let [burst_bytes, limit_bytes] = [burst, limit].map(|bytes| u32::try_from(bytes).unwrap_or(u32::MAX));
        Self { bytes_per_s, burst_bytes, limit_bytes }
    }

    /// The attributes of a request that installs this bucket.
    pub fn attributes(self) -> Vec<TcAttribute> {
        let mut parameters = vec![0; PARAMETERS_BYTES];
        parameters[LINK_LAYER_AT] = LINK_LAYER_ETHERNET;
        let rate_32 = u32::try_from(self.bytes_per_s).unwrap_or(u32::MAX);
        parameters[RATE_AT..RATE_AT + 4].copy_from_slice(&rate_32.to_ne_bytes());
        parameters[LIMIT_AT..LIMIT_AT + 4].copy_from_slice(&self.limit_bytes.to_ne_bytes());
        let option = |kind, value| TcOption::Other(DefaultNla::new(kind, value));
        let options = vec![
            option(PARAMETERS, parameters),
            option(RATE_64, self.bytes_per_s.to_ne_bytes().to_vec()),
            option(BURST, self.burst_bytes.to_ne_bytes().to_vec()),
        ];
        vec![TcAttribute::Kind("tbf".to_owned()), TcAttribute::Options(options)]
    }

    /// Whether `queue` is this bucket. The kernel reports the burst only rounded, but the limit includes it.
    pub fn is(self, queue: &TcMessage) -> bool {
        queue.header.handle == HANDLE && rate_and_limit(queue) == Some((self.bytes_per_s, self.limit_bytes))
    }
}

fn rate_and_limit(queue: &TcMessage) -> Option<(u64, u32)> {
    // The options of a kind that the netlink crate does not know arrive as one block of bytes.
    let options = queue.attributes.iter().find_map(|attribute| match attribute {
        TcAttribute::Other(options) if options.kind() & NLA_TYPE_MASK == libc::TCA_OPTIONS => {
            Some(options.value())
        }
        _ => None,
    })?;
    let find = |kind| {
        let mut all = NlasIterator::new(options).ok()?;
        all.find(|option| option.kind_bare() == kind).map(|option| option.value())
    };
    let parameters = find(PARAMETERS)?;
    let field = |at: usize| Some(u32::from_ne_bytes(*parameters.get(at..)?.first_chunk()?));
    let rate = match find(RATE_64) {
        Some(rate) => u64::from_ne_bytes(*rate.first_chunk()?),
        None => field(RATE_AT)?.into(),
    };
    Some((rate, field(LIMIT_AT)?))
}

#[cfg(test)]
mod tests {
    use netlink_packet_core::{Emitable, Parseable};

    use super::*;

    /// Otherwise each pass would replace the bucket, and so refill it.
    #[test]
    fn bucket_is_recognised_in_its_encoded_form() {
        for bits_per_s in [1_000_000, 100_000_000_000] {
            let (bucket, mut queue, mut bytes) =
                (Bucket::new(bits_per_s, 1500), TcMessage::default(), Vec::new());
            (queue.header.handle, queue.attributes) = (HANDLE, bucket.attributes());
            queue.emit(&mut bytes).unwrap();
            let queue = TcMessage::parse(bytes.as_slice()).unwrap();
            assert!(bucket.is(&queue), "{queue:?}");
            assert!(!Bucket::new(2 * bits_per_s, 1500).is(&queue));
        }
    }
}
