//! Times, links and ids in the forms of OpenStack. An id that Holm does not store is derived from one that it does.

use std::time::UNIX_EPOCH;

use holm_api::Code;
use holm_model::{Outcome, ProjectId, State, Timestamp};
use holm_node_ops::{Accepted, Failure, Result, timestamp};
use holm_node_server::openstack::Service;
use serde::Serialize;
use uuid::Uuid;

use super::call::Call;

/// A UUID of version 8 whose last 48 bits hold a number.
const NUMBERED: u128 = 0x0000_0000_0000_8000_8000_0000_0000_0000;
pub const NUMBER_MASK: u128 = (1 << 48) - 1;

/// For example `2026-12-22T10:00:00Z`.
pub fn seconds(at: Timestamp) -> String {
    format!("{}Z", &timestamp(at).0[..19])
}

/// For example `2026-12-22T10:00:00.123000`.
pub fn microseconds(at: Timestamp) -> String {
    format!("{}000", &timestamp(at).0[..23])
}

/// Reads a date or a time in UTC.
pub fn read_time(field: &str, text: &str) -> Result<Timestamp> {
    let text = text.trim_end_matches("+00:00");
    let time = humantime::parse_rfc3339_weak(text)
        .or_else(|_| humantime::parse_rfc3339(&format!("{text}T00:00:00Z")));
    let ms = time.ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok());
    ms.map(Timestamp)
        .ok_or_else(|| Failure::invalid(field, "must be a time in UTC, such as 2026-12-22T10:00:00Z"))
}

/// The UUID that stands for a number. The number must fit into [`NUMBER_MASK`].
pub fn uuid_of(number: u64) -> Uuid {
    Uuid::from_u128(NUMBERED | u128::from(number) & NUMBER_MASK)
}

pub fn number_of(id: Uuid) -> Option<u64> {
    (id.as_u128() & !NUMBER_MASK == NUMBERED).then(|| low_bits(id))
}

/// The last 48 bits of an id, which are random in the ids that Holm generates.
pub fn low_bits(id: Uuid) -> u64 {
    u64::try_from(id.as_u128() & NUMBER_MASK).expect("48 bits fit")
}

/// Derives an id from another. A second call with the same mask returns the original.
pub fn masked(id: Uuid, mask: u128) -> Uuid {
    Uuid::from_u128(id.as_u128() ^ mask)
}

/// A name for a record that the client has left without one.
pub fn generated_name(kind: &str) -> String {
    format!("{kind}-{:012x}", low_bits(Uuid::new_v4()))
}

pub fn project_id(state: &State, name: &str) -> ProjectId {
    state.projects.get(name).map(|project| project.id).unwrap_or_default()
}

#[derive(Serialize)]
pub struct Link {
    rel: &'static str,
    href: String,
}

/// The link of a record to itself.
pub fn links(call: &Call, service: Service, collection: &str, id: impl std::fmt::Display) -> [Link; 1] {
    [Link { rel: "self", href: call.url(service, format_args!("/{collection}/{id}")) }]
}

/// The id of the record that a write has changed.
pub fn changed_id(accepted: &Accepted) -> Result<String> {
    Ok(match &accepted.done.outcome {
        Outcome::Flavor(id) => id.to_string(),
        Outcome::Image(id) => id.to_string(),
        Outcome::Aggregate(id) => id.to_string(),
        Outcome::Group(id) => id.to_string(),
        Outcome::Project(id) => id.to_string(),
        Outcome::Volume(id) => id.to_string(),
        Outcome::Network(id) => id.to_string(),
        Outcome::SecurityGroup(id) => id.to_string(),
        _ => return Err(Failure::unexpected(accepted)),
    })
}

/// The refusal of a path that names something that is not a record in Holm.
pub fn not_found(kind: &str, id: &str) -> Failure {
    Failure::new(Code::NotFound, format!("the {kind} `{id}` could not be found"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_in_each_form_that_clients_send() {
        let at = Timestamp(1_797_933_600_000);
        assert_eq!(
            (seconds(at), microseconds(at)),
            ("2026-12-22T10:00:00Z".into(), "2026-12-22T10:00:00.000000".into())
        );
        for text in ["2026-12-22T10:00:00Z", "2026-12-22T10:00:00.000000", "2026-12-22 10:00:00+00:00"] {
            assert_eq!(read_time("since", text), Ok(at), "{text}");
        }
        assert!(
            read_time("since", "2026-12-22").is_ok()
                && read_time("since", "2026-12-22T10:00:00+02:00").is_err()
        );
    }

    #[test]
    fn only_numbered_ids_are_numbers() {
        assert_eq!(number_of(uuid_of(42)), Some(42));
        assert_eq!((number_of(Uuid::now_v7()), number_of(Uuid::nil())), (None, None));
    }
}
