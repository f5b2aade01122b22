//! The checks before a change with several steps, so that a refused request leaves the store and the record as they were.

use holm_api::backups::PASSPHRASE_MIN;
use holm_model::command::RaiseVersion;
use holm_model::{Command, Proposal, Reply, State};
use holm_node_base::app::App;

use crate::{Basis, Failure, Intent, Result, perform};

pub fn check_passphrase(passphrase: &str) -> Result<()> {
    if holm_restic::normalised(passphrase).chars().count() < PASSPHRASE_MIN {
        return Err(Failure::invalid(
            "passphrase",
            format!("must have at least {PASSPHRASE_MIN} characters"),
        ));
    }
    Ok(())
}

/// Checks that the cluster would accept `command`, and raises its version if the command needs that.
pub async fn prepare_cluster(app: &App, intent: &Intent, state: &State, command: Command) -> Result<()> {
    let to = command.needs_version();
    let proposal = Proposal { key: None, seen: state.revision, actor: intent.actor(), command };
    if let Reply::Rejected(reason) =
        holm_model::apply_hypothetically(&mut state.clone(), app.raft.now(), proposal)
    {
        return Err(reason.into());
    }
    if state.version() < to {
        // The leader refuses this while a node is unreachable or has an earlier release.
        let unkeyed = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        perform(&app.raft, &unkeyed, Basis::Local, |_| Ok(Command::RaiseVersion(RaiseVersion { to })))
            .await?;
    }
    Ok(())
}
