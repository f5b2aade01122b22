//! The problems of the web page's certificates and ports.

use super::verdict::{Readings, Verdict};
use crate::records::alert::AlertKind;
use crate::records::node::Node;
use crate::records::web_name::CertificateState::{Expired, Expiring};
use crate::rules::web_service::{SETTINGS_ERROR, WebNodeState, fact, state_of, validity_of_file};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;

pub fn cluster_certificate(state: &State, now: Timestamp, kind: AlertKind) -> Verdict {
    let Some(web) = &state.access.web else { return Verdict::Clear };
    match (kind, web.validity.state(now)) {
        (AlertKind::CertificateExpiring, Expiring) => {
            Verdict::Problem(codes::problem_certificate_expiring(&web.name, &web.validity.days_left(now)))
        }
        // The expiry must not be announced as the resolution of its warning.
        (AlertKind::CertificateExpiring, Expired) => Verdict::Undecided,
        (_, Expired) => Verdict::Problem(codes::problem_certificate_expired(&web.name)),
        _ => Verdict::Clear,
    }
}

pub fn certificate_file(_: &State, readings: &Readings, kind: AlertKind, node: &Node) -> Verdict {
    let Some(validity) = validity_of_file(node) else { return Verdict::Clear };
    match (kind, validity.state(readings.now)) {
        (AlertKind::CertificateExpiring, Expiring) => Verdict::Problem(
            codes::problem_certificate_file_expiring(&node.name, &validity.days_left(readings.now)),
        ),
        (AlertKind::CertificateExpiring, Expired) => Verdict::Undecided,
        (_, Expired) => Verdict::Problem(codes::problem_certificate_file_expired(&node.name)),
        _ => Verdict::Clear,
    }
}

pub fn unavailable(state: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let of_name = state.access.web.as_ref().map(|web| (web, state_of(state, web, node)));
    match (of_name, fact(node, SETTINGS_ERROR)) {
        (Some((web, (_, Some(cause)))), _) => {
            Verdict::Problem(codes::problem_web_name_unserved(&node.name, &web.origin(), &cause))
        }
        (_, Some(cause)) => Verdict::Problem(codes::problem_web_settings(&node.name, &cause)),
        (Some((_, (WebNodeState::Down | WebNodeState::Pending, _))), None) => Verdict::Undecided,
        _ => Verdict::Clear,
    }
}
