//! Verifies, unpacks and checks a release while the old daemon runs.

use std::path::Path;
use std::time::Duration;

use holm_model::State;
use holm_model::command::UpgradeReport;
use holm_model::image::RELEASE_SIGNATURE;
use holm_model::node::HypervisorKind;
use holm_model::upgrade::Upgrade;
use holm_model::version::Feature;
use holm_node_agent::images::Images;
use holm_node_base::app::App;
use holm_node_base::host::release;
use holm_release::{Installation, archive, launch, version};
use holm_vmm::cloud_hypervisor::firmware;
use holm_vmm::task::spawn_blocking;

/// A first start from a slow disk, with a test guest, can take longer than a short timeout of the upgrade.
const CHECK_S_MIN: u32 = 60;

/// None if the archive cannot be fetched at the moment.
pub async fn stage(
    app: &App,
    images: &Images,
    data_dir: &Path,
    state: &State,
    run: &Upgrade,
) -> Option<UpgradeReport> {
    let staged = async {
        let Some(installation) = unpack(images, state, run).await? else { return Ok(None) };
        check(app, &installation, data_dir, state, run).await.map(Some)
    };
    staged
        .await
        .map_or_else(|why| Some(UpgradeReport::Undone(why)), |done| done.map(|()| UpgradeReport::Staged))
}

pub fn refuse_downgrade(run: &Upgrade) -> Result<(), String> {
    let (wanted, running) = (&run.order.release, launch::running_release());
    match version::is_older(wanted, &running) && !run.order.options.allows_downgrade {
        true => Err(format!(
            "{wanted} is older than the running release {running}. To go back, add --allow-downgrade"
        )),
        false => Ok(()),
    }
}

/// The record of the image is not signed, so this node repeats the checks of the request with the archive's own version.
async fn unpack(images: &Images, state: &State, run: &Upgrade) -> Result<Option<Installation>, String> {
    let (installation, wanted) = (release::upgradable()?, &run.order.release);
    refuse_downgrade(run)?;
    let image = state.images.get(&run.order.image).ok_or("the image of the release was deleted")?;
    let signature = image.properties.get(RELEASE_SIGNATURE).cloned().unwrap_or_default();
    let path = match images.ensure(image, |_| async {}).await {
        Ok(path) => path,
        Err(error) if error.is_transient() => return Ok(None),
        Err(error) => {
            return Err(format!("the archive cannot be fetched: {}", holm_node_base::app::chain(&error)));
        }
    };
    let own = installation.clone();
    let staged = spawn_blocking(move || own.stage(&path, &signature, &own.keys()?)).await;
    let found = staged.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?.version;
    match found == *wanted {
        true => Ok(Some(installation)),
        false => Err(format!(
            "the archive contains release {found}, not {wanted}. Delete its image, and repeat the command"
        )),
    }
}

/// With `--allow-downgrade`, the release's own check accepts this loss. An earlier release also searches fewer folders.
fn refuse_loss_of_firmware(installation: &Installation, release: &str) -> Result<(), String> {
    let has_firmware = |folder: &Path| folder.join(firmware::FILE).is_file();
    let loses_it = installation.file(release, archive::HYPERVISOR).is_file()
        && !has_firmware(&installation.file(release, archive::HYPERVISOR_DIR))
        && installation.hypervisor_folders().iter().any(|folder| has_firmware(folder));
    match loses_it {
        true => Err(format!(
            "release {release} has a hypervisor but no {}, so the host would lose its firmware. Add that file to the archive",
            firmware::FILE
        )),
        false => Ok(()),
    }
}

async fn check(
    app: &App,
    installation: &Installation,
    data_dir: &Path,
    state: &State,
    run: &Upgrade,
) -> Result<(), String> {
    let (release, options) = (&run.order.release, run.order.options);
    let facts = app.hypervisor.facts().await;
    // A hypervisor that is already broken must not block the release that may repair it.
    let runs_guests = facts.kind == HypervisorKind::CloudHypervisor
        && facts.reason.is_empty()
        && state.nodes.get(&app.raft.node_id()).is_some_and(|node| !node.witness);
    if runs_guests && options.allows_downgrade {
        refuse_loss_of_firmware(installation, release)?;
    }
    let limit = Duration::from_secs(options.timeout_s.max(CHECK_S_MIN).into());
    let command_for = |version: u32| {
        let mut command = launch::command(installation, release, archive::DAEMON, &launch::packaged());
        command
            .args(["check-release", "--cluster-version", &version.to_string(), "--data-dir"])
            .arg(data_dir);
        command
    };
    let returns = installation.needs_earlier_hypervisor(release).map_err(|error| error.to_string())?;
    let boots = runs_guests
        && (!returns
            || release::run_check(command_for(Feature::EarlierHypervisor.version()), &[], limit)
                .await
                .is_ok());
    let mut command = command_for(state.version());
    command
        .args(boots.then_some("--boot-guest"))
        .args(options.allows_downgrade.then_some("--allow-downgrade"));
    let checked = release::run_check(command, &[], limit).await;
    checked.map(drop).map_err(|why| format!("release {release} has failed its check: {why}"))
}
