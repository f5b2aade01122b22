//! Examines the host whenever its packages or its boot loader have changed.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use holm_model::Timestamp;
use holm_model::host_software::{HostSoftware, NO_BOOT_WATCHDOG, PendingUpdates};
use holm_node_base::config::UpdatesConfig;
use holm_node_base::host::clock;
use holm_updates::attempt::Attempt;
use holm_updates::steps::Record;
use holm_updates::{Error, Host, apt, boot, kernel};
use holm_vmm::durable;

use super::context::{Context, identity, is_link_open, share_of_link};

/// In the data directory: since when each package has had a security update.
const FILE: &str = "security-updates.json";
const PERIOD: Duration = Duration::from_secs(10);
const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);
/// The inputs of a survey, apart from those of apt.
const WATCHED: [&str; 5] =
    ["boot", "boot/grub/grub.cfg", "etc/grub.d", "run/reboot-required", "sys/module/ipmi_watchdog"];

pub async fn run(cx: &Context) {
    if cx.is_simulated {
        return std::future::pending().await;
    }
    let (mut known, mut surveyed_at) = (None, Instant::now());
    loop {
        let inputs = cx.on_host(|host| {
            let times = WATCHED.map(|it| host.path(it).metadata().and_then(|it| it.modified()).ok());
            (!apt::is_busy(host)).then(|| (times, apt::inputs(host)))
        });
        let inputs = inputs.await;
        if inputs.is_some() && (inputs != known || surveyed_at.elapsed() > HOUR) {
            let (config, data_dir) = (cx.config.clone(), cx.data_dir.clone());
            cx.software.send_replace(Some(cx.on_host(move |host| examine(host, &config, &data_dir)).await));
            (known, surveyed_at) = (inputs, Instant::now());
        }
        if tokio::time::timeout(PERIOD, cx.changed.notified()).await.is_ok() {
            known = None;
        }
    }
}

pub async fn refresh_daily(cx: &Context) {
    if !cx.config.refresh {
        return;
    }
    loop {
        let app = cx.app.clone();
        let refreshed = cx.on_host(move |host| {
            let is_fresh = apt::lists_as_of(host).is_ok_and(|at| at.elapsed().is_ok_and(|age| age < DAY));
            let interrupt = || !is_link_open(&app) || app.raft.state().state.running_reboot().is_some();
            if is_fresh || !app.caught_up() || interrupt() {
                return Ok(());
            }
            apt::check_supported(host)?;
            apt::refresh(host, apt::Link { bytes_per_s: share_of_link(&app), interrupt: &interrupt })
        });
        let refreshed =
            refreshed.await.inspect_err(|error| tracing::warn!(%error, "cannot refresh the package lists"));
        tokio::time::sleep(if refreshed.is_ok() { PERIOD } else { HOUR * 6 }).await;
    }
}

fn examine(host: &Host, config: &UpdatesConfig, data_dir: &Path) -> HostSoftware {
    let (mut found, kernels) = (identity(host), host.installed_kernels());
    found.installed_kernel =
        kernel::newest(kernels.iter().map(String::as_str), &found.running_kernel).map(str::to_owned);
    match pending(host, data_dir) {
        Ok(pending) => (found.pending, found.unknown) = (Some(pending), apt::doubt(host)),
        Err(Error::Unsupported) => {
            found.unknown = Some("Holm can list the updates only on Debian and Ubuntu".into())
        }
        Err(Error::NoLists) if config.refresh => {
            found.unknown = Some(
                "the host has not downloaded its package lists yet. If this lasts, check that it reaches its distribution's servers".into(),
            )
        }
        Err(error) => found.unknown = Some(error.to_string()),
    }
    found.is_enabled = config.enabled;
    if config.enabled {
        found.obstacle = examine_managed(host, config, &mut found).err().map(|error| error.to_string());
    }
    found.default_kernel = boot::default_kernel(host).ok().flatten();
    let is_waiting =
        |it: &String| kernel::is_newer(it, &found.running_kernel) && !found.failed_kernels.contains(it);
    found.needs_reboot |=
        found.installed_kernel.as_ref().is_some_and(is_waiting) || host.path("run/reboot-required").exists();
    found
}

fn examine_managed(host: &Host, config: &UpdatesConfig, found: &mut HostSoftware) -> Result<(), Error> {
    let record = Record::read(host)?;
    found.failed_kernels = record.failed_kernels.iter().map(|(name, _)| name.clone()).collect();
    let of_kernel =
        record.failed_kernels.iter().find(|(name, _)| Some(name) == found.installed_kernel.as_ref());
    found.failure = record.failure.clone().or_else(|| {
        of_kernel
            .map(|(_, reason)| format!("{reason}. To try that kernel again, use --update --retry-kernel"))
    });
    found.needs_reboot = record.is_unproved;
    if record.attempt.as_ref().is_some_and(Attempt::is_under_way) {
        found.failure = None;
    } else {
        boot::follow_menu(host)?;
    }
    found.risks = match why_no_rollback(host, config)? {
        Some(why) => vec![format!("a bad kernel is not rolled back, because {why}")],
        None if boot::has_boot_watchdog(host) => Vec::new(),
        None => vec![NO_BOOT_WATCHDOG.into()],
    };
    Ok(())
}

/// An error means that the host cannot be updated. A host that has had trials never continues without them.
pub fn why_no_rollback(host: &Host, config: &UpdatesConfig) -> Result<Option<String>, Error> {
    let why = match config.command.is_empty() {
        true => match apt::check_supported(host).and_then(|()| boot::check(host)) {
            Err(Error::BootLoader(why)) => Some(why),
            checked => checked.map(|()| None)?,
        },
        false => Some(
            "the host has its own update command, which also chooses the versions and downloads them"
                .to_owned(),
        ),
    };
    match (why, boot::default_kernel(host)?) {
        (Some(why), Some(kernel)) => Err(Error::BootLoader(format!(
            "Holm keeps kernel {kernel} as the default, but cannot try another one, because {why}. To continue without a rollback, \
             delete /etc/grub.d/99_holm and run `update-grub`"
        ))),
        (why, _) => Ok(why),
    }
}

fn pending(host: &Host, data_dir: &Path) -> Result<PendingUpdates, Error> {
    apt::check_supported(host)?;
    let as_of = apt::lists_as_of(host)?.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    apt::check_complete(host)?;
    let (changes, path, now) = (apt::pending(host)?, data_dir.join(FILE), clock::now());
    let before: BTreeMap<String, Timestamp> = durable::read_json(&path).ok().flatten().unwrap_or_default();
    // The lists already had the update when they were last current.
    let as_of = Timestamp(as_of.as_secs() * 1_000);
    let since = |name: &String| (name.clone(), before.get(name).unwrap_or(&as_of).min(&now).to_owned());
    let security =
        BTreeMap::from_iter(changes.iter().filter(|it| it.is_security()).map(|it| since(&it.name)));
    if security != before
        && let Err(error) = durable::write_json(&path, &security, durable::Sync::Yes)
    {
        tracing::warn!(%error, "cannot record the age of the security updates");
    }
    Ok(PendingUpdates {
        all: changes.len() as u32,
        security: security.len() as u32,
        security_since: security.values().min().copied(),
        as_of,
    })
}
