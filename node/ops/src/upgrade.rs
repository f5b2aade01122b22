//! Begins and cancels upgrades from release archives. The leader's controller and the nodes' agents carry them out.

pub mod from_top;
pub mod render;

use holm_api::Code;
use holm_api::release::InstallRelease;
use holm_model::access::AccessRole;
use holm_model::command::{ChangeUpgrade, UpgradeStep};
use holm_model::image::{Image, RELEASE_SIGNATURE};
use holm_model::upgrade::{Upgrade, UpgradeOptions, UpgradeOrder};
use holm_model::version::Feature;
use holm_model::{Command, Reason, State, codes};
use holm_node_base::app::App;
use holm_release::version;
use uuid::Uuid;

use crate::{Accepted, Basis, Failure, Intent, Project, Result, images, perform, require_feature};

const TIMEOUT_S: u32 = 120;
/// Longer than the period of a node's health checks, so that a second report follows the first one.
const SETTLE_S: u32 = 15;
const SOAK_S: u32 = 120;

pub async fn begin(app: &App, intent: &Intent, body: &InstallRelease) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let (id, options) = (Uuid::new_v4(), options(body)?);
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let (image, release) = find_release(state, &intent.project, &body.image)?;
        check_release(state, release, options)?;
        if let Some(node) = state.nodes.values().find(|node| !node.up && state.running_upgrade().is_none()) {
            let detail = format!("node `{}` is down, and an upgrade needs every node", node.name);
            return Err(
                Failure::new(Code::WrongState, detail).hint("start, replace or remove that node first")
            );
        }
        let order = UpgradeOrder {
            release: release.to_owned(),
            image: image.id,
            options,
            ticket: None,
            window: None,
            is_held: false,
        };
        Ok(command(id, UpgradeStep::Begin(Box::new(order))))
    })
    .await
}

/// Returns the nodes to their old releases, or ends the alert of a failed upgrade.
pub async fn cancel(app: &App, intent: &Intent) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let run =
            state.upgrade.as_deref().ok_or(Reason::WrongState { message: codes::upgrade_not_running() })?;
        Ok(command(run.id, UpgradeStep::Cancel))
    })
    .await
}

pub fn command(id: Uuid, step: UpgradeStep) -> Command {
    Command::ChangeUpgrade(ChangeUpgrade { id, step })
}

/// The latest upgrade.
pub fn find(state: &State) -> Result<&Upgrade> {
    state.upgrade.as_deref().ok_or_else(|| {
        Failure::new(Code::NotFound, "the cluster has had no upgrade from an archive")
            .hint("to begin one, run `holm cluster upgrade --to FILE`")
    })
}

pub fn options(body: &InstallRelease) -> Result<UpgradeOptions> {
    let options = UpgradeOptions {
        timeout_s: body.node_timeout_s.unwrap_or(TIMEOUT_S),
        settle_s: body.settle_s.unwrap_or(SETTLE_S),
        soak_s: body.soak_s.unwrap_or(SOAK_S),
        allows_downgrade: body.allow_downgrade,
        keeps_version: body.keep_version,
    };
    holm_model::apply::check_upgrade_options(options)?;
    Ok(options)
}

/// The image of a release, and its version.
pub fn find_release<'a>(state: &'a State, project: &Project, name: &str) -> Result<(&'a Image, &'a str)> {
    require_version(state)?;
    let image = images::find_readable(state, project, name)?;
    let release = image
        .release()
        .filter(|it| version::is_valid(it) && image.properties.contains_key(RELEASE_SIGNATURE));
    release.map(|release| (image, release)).ok_or_else(|| {
        Failure::invalid("image", format!("image `{}` is not a signed release of Holm", image.name))
            .own_sentence()
            .hint(format!("import the archive with the property {RELEASE_SIGNATURE}"))
    })
}

/// Raising the version for the record of an upgrade would take away the way back from the previous one.
pub fn require_version(state: &State) -> Result<()> {
    require_feature(state, Feature::ReleaseArchives, "a release archive")
}

fn check_release(state: &State, release: &str, options: UpgradeOptions) -> Result<()> {
    require_version(state)?;
    let newer = state
        .nodes
        .values()
        .find_map(|node| Some((node, node.release().filter(|own| version::is_older(release, own))?)));
    match newer.filter(|_| !options.allows_downgrade && state.running_upgrade().is_none()) {
        Some((node, own)) => Err(Failure::new(
            Code::WrongState,
            format!("release {release} is older than {own}, which node `{}` runs", node.name),
        )
        .hint("to go back to it, add --allow-downgrade")),
        None => Ok(()),
    }
}
