//! Operations on the cluster as a whole: its version, its policy, freezes, its access mode and its backup.

use holm_api::{BeginFreeze, Code, PatchClusterPolicy, SetAccess};
use holm_model::access::AccessRole;
use holm_model::command::{self, RaiseVersion};
use holm_model::trash::{Stage, TrashItem};
use holm_model::trash_removal::{Removal, obstacle};
use holm_model::version::{CLUSTER_VERSION, Feature};
use holm_model::{Command, State, limits};
use holm_node_base::app::App;

use super::replication::policy;
use super::{Accepted, Basis, Caller, Failure, Intent, Result, Snapshot, perform, run_blocking};

/// Raises the cluster to the highest version that this release supports.
pub async fn upgrade(app: &App, intent: &Intent) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Local, |_| {
        Ok(Command::RaiseVersion(RaiseVersion { to: CLUSTER_VERSION }))
    })
    .await
}

/// Changes the policy for leases, fencing, migrations and replicated disks.
pub async fn set_policy(app: &App, intent: &Intent, body: &PatchClusterPolicy) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    if *body == PatchClusterPolicy::default() {
        return Err(Failure::new(Code::MissingField, "the request does not change any setting")
            .field("lease_ttl_ms")
            .hint(
                "specify `lease_ttl_ms`, `margin_ms`, `autostart_wait_ms`, `migrations_per_node`, \
                 `migration_bandwidth_bytes_per_s`, `replace_copy_after_ms`, `verify_copies_every_ms`, \
                 `resync_bandwidth_bytes_per_s`, `trash_ms`, `fixed_addresses` or `trusted_link`",
            ));
    }
    // The command replaces all settings for replicated disks, so it must not apply to another policy than the merged one.
    let is_merged = policy::is_changed_by(body);
    perform(&app.raft, intent, if is_merged { Basis::Fresh } else { Basis::Local }, |state| {
        let would_expire = |item: &TrashItem| {
            body.trash_ms.is_some_and(|ms| ms < state.policy.trash_ms)
                && item.keeps
                && item.stage != Stage::Deleting
                && obstacle(state, item, Removal::Emptying).is_none()
        };
        if !state.supports(Feature::KeptTrash) && state.trash.values().any(would_expire) {
            return Err(Failure::new(
                Code::WrongState,
                "a shorter time would also apply to the items that are in the trash now",
            )
            .hint("run `holm cluster upgrade` first. The items then keep their time"));
        }
        Ok(Command::SetClusterPolicy(command::SetClusterPolicy {
            lease_ttl_ms: body.lease_ttl_ms,
            margin_ms: body.margin_ms,
            autostart_wait_ms: body.autostart_wait_ms,
            migrations_per_node: body.migrations_per_node,
            trash_ms: body.trash_ms,
            // A site file repeats the default, also in a cluster of an earlier version.
            fixed_addresses: body
                .fixed_addresses
                .filter(|fixed| *fixed || state.supports(Feature::NewAddresses)),
            migration_rate_bytes_per_s: body.migration_bandwidth_bytes_per_s,
            replication: is_merged.then(|| policy::merged(state.policy.replication, body)).transpose()?,
            expected: intent.expected.or(is_merged.then_some(state.policy.revision)),
        }))
    })
    .await
}

/// Begins a freeze, or ends it if `body` is none.
pub async fn set_freeze(app: &App, intent: &Intent, body: Option<&BeginFreeze>) -> Result<Accepted> {
    let (for_ms, reason) = (body.map(|body| body.for_ms), body.and_then(|body| body.reason.clone()));
    if let Some(reason) = &reason {
        limits::text("reason", reason, limits::MESSAGE_MAX)?;
    }
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Local, |_| {
        Ok(Command::SetFreeze(command::SetFreeze { for_ms, reason: reason.clone() }))
    })
    .await
}

/// Changes which credentials the cluster requires.
pub async fn set_access_mode(app: &App, intent: &Intent, body: &SetAccess) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let mode = command::SetAccessMode { mode: body.mode };
    perform(&app.raft, intent, Basis::Local, |_| Ok(Command::SetAccessMode(mode))).await
}

/// Begins to replace the certificate authority and the keys of all nodes.
pub async fn rotate_keys(app: &App, intent: &Intent) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, rotation).await
}

fn rotation(state: &State) -> Result<Command> {
    if state.openstack.is_some() && !state.supports(Feature::SessionKeyRotation) {
        let detail =
            "this would keep the key of OpenStack's sessions, because the cluster's upgrade is not finished";
        return Err(Failure::new(Code::WrongState, detail).hint(
            "first run `holm cluster upgrade`. Or run `holm openstack disable` now, and `holm openstack enable` after the rotation",
        ));
    }
    Ok(Command::RotateKeys(command::RotateKeys {}))
}

/// Encodes the whole state, with its keys. `is_plain` means that the result would cross a network without encryption.
pub async fn backup(app: &App, caller: &Caller, is_plain: bool) -> Result<Vec<u8>> {
    caller.require(AccessRole::Administrator, "a backup of the cluster")?;
    let snapshot = Snapshot::take(&app.raft, Default::default()).await?;
    let state = snapshot.state().clone();
    if is_plain && state.access.authority.is_some() {
        return Err(Failure::new(
            Code::Forbidden,
            "a backup contains the cluster's key, so it cannot be sent over an unencrypted connection",
        )
        .hint("run `holm cluster backup` on a node, or after `holm login`"));
    }
    run_blocking(move || holm_model::snapshot::encode(&state)).await
}

#[cfg(test)]
mod tests {
    use holm_model::openstack::OpenStack;
    use holm_model::secret::Secret;

    use super::*;

    #[test]
    fn rotation_that_would_keep_the_session_key_is_refused() {
        let mut state = State::default();
        assert!(rotation(&state).is_ok());
        let key = Secret::new(vec![1; 32]);
        state.openstack = Some(OpenStack { key, revoked: Default::default(), revision: state.revision });
        assert_eq!(rotation(&state).unwrap_err().code, Code::WrongState);
    }
}
