//! The switch of the OpenStack API, and the operations that only its clients need.

pub mod credentials;
pub mod default_groups;
pub mod session;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use holm_api::{Code, OpenStackStatus, SetOpenStack};
use holm_model::access::AccessRole;
use holm_model::openstack::{KEY_BYTES, OpenStack};
use holm_model::secret::{Certificate, Secret};
use holm_model::{Command, State, command};
use holm_node_base::app::App;
use ring::rand::SystemRandom;

use super::{Accepted, Basis, Failure, Intent, Result, perform};

pub async fn set(app: &App, intent: &Intent, body: &SetOpenStack) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let key = if body.enabled { Some(Secret::new(random::<KEY_BYTES>()?.to_vec())) } else { None };
    let set = Command::SetOpenStack(command::SetOpenStack { key });
    perform(&app.raft, intent, Basis::Local, |_| Ok(set.clone())).await
}

pub fn status(state: &State) -> OpenStackStatus {
    OpenStackStatus {
        enabled: state.openstack.is_some(),
        ca_certificate: state.access.authority.as_ref().map(|authority| pem(&authority.certificate)),
        revision: state.revision.0,
    }
}

/// The state of the API.
///
/// # Errors
/// `not_found`, while it is off.
pub fn enabled(state: &State) -> Result<&OpenStack> {
    state.openstack.as_ref().ok_or_else(|| {
        Failure::new(Code::NotFound, "the OpenStack API of this Holm cluster is turned off")
            .hint("an administrator can turn it on with `holm openstack enable`")
    })
}

fn pem(certificate: &Certificate) -> String {
    // 48 bytes make a line of 64 characters.
    let lines: String =
        certificate.der().chunks(48).map(|line| BASE64_STANDARD.encode(line) + "\n").collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

pub(super) fn random<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    ring::rand::SecureRandom::fill(&SystemRandom::new(), &mut bytes)
        .map_err(|_| Failure::new(Code::Internal, "the system does not provide random numbers"))?;
    Ok(bytes)
}
