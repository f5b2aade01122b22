//! `holmd reset`: takes the node out of this host, so that `holmd join` works again. The disks of its guests are kept unless the
//! operator gives them up, in a folder that no later node takes for its own.

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use holm_api::text::count as counted;
use holm_node_base::config::{Config, FILE};
use holm_node_base::host::hypervisor::{self, vm_dir};
use holm_raft::Identity;
use holm_vmm::storage::Storage;

use super::guests;
use super::vm_storage::{self, is_mount_point};
use crate::cli::Reset;
use crate::line::files::Dirs;

/// `holmd reset`
///
/// # Errors
/// When the daemon or a VM runs, the node's name is not confirmed, or a file cannot be removed.
pub fn run(args: &Reset) -> Result<()> {
    let data_dir = &std::path::absolute(&args.data_dir)?;
    let settings = data_dir.join(FILE);
    // By the settings guests are found that run: without them nobody may say that there are none.
    let config = settings.exists().then(|| Config::read(data_dir)).transpose()?;
    let name = match (&config, Identity::load(data_dir)) {
        (_, Ok(identity)) => identity.name,
        (Some(config), Err(_)) => config.name.clone(),
        (None, Err(error)) => return Err(error.into()),
    };
    check_is_idle(config.as_ref(), args, data_dir)?;
    let xfs = vm_storage::root(data_dir)?;
    let disks = vm_dir(data_dir);
    let (guests, volumes) =
        (count(&disks), Storage::new(&disks).volumes().context("cannot list the volumes")?.len());
    let items = Storage::new(&disks).trash().context("cannot list the trash")?.len();
    let has_disks = guests + volumes + items > 0;
    let owners = match volumes {
        0 => counted(guests, "guest"),
        _ => format!("{} and {}", counted(guests, "guest"), counted(volumes, "volume")),
    };
    let owners =
        if items == 0 { owners } else { format!("{owners} and {} of the trash", counted(items, "item")) };
    let kept = free_name(xfs.as_deref().unwrap_or(data_dir), &format!("disks-of-{name}"));
    let fate = match (has_disks, args.delete_disks) {
        (false, _) => "The node has no guest disks.".to_owned(),
        (true, true) => format!("The disks of {owners} in {} are deleted permanently.", disks.display()),
        (true, false) => {
            format!(
                "The disks of {owners} are kept in {}. The option --delete-disks deletes them instead.",
                kept.display()
            )
        }
    };
    let loss = format!(
        "Resetting node `{name}` in {} deletes its copy of the cluster state, its key, its usage history and its \
         copies of images and of other nodes' audit records. Its settings are kept in {FILE}.before-reset. {fate}",
        data_dir.display()
    );
    if args.confirm.as_ref() != Some(&name) {
        bail!(
            "the reset needs a confirmation, and no data was changed. {loss} First make sure that the node was removed \
             from the cluster, so that `holm node list` on another node does not show it. To continue, add `--confirm \
             {name}`"
        );
    }
    if let Some(config) = &config {
        stop_replication(&disks, args.run_dir.as_ref().unwrap_or(&config.run_dir))?;
    }
    if has_disks && !args.delete_disks && xfs.is_none() && is_mount_point(&disks) {
        bail!(
            "{} is a separate file system and cannot be renamed. No data was changed. To keep the disks of its \
             {owners}, unmount it and run this command again. To delete them, add --delete-disks",
            disks.display()
        );
    }
    holm_raft::erase_node(data_dir, || {
        if has_disks && !args.delete_disks {
            match &xfs {
                Some(root) => move_entries(&vm_dir(root), &kept)?,
                None => std::fs::rename(&disks, &kept)?,
            }
        }
        for file in [
            hypervisor::MARKER,
            hypervisor::PROOF,
            holm_node_agent::guest_test::FILE,
            crate::address::FILE,
            crate::line::files::ENDPOINT,
            crate::line::files::TICKETS,
            holm_node_base::app::token_uses::FILE,
        ]
        .map(|name| data_dir.join(name))
        {
            if file.exists() {
                std::fs::remove_file(file)?;
            }
        }
        remove(&data_dir.join(holm_node_base::audit::COPIES_DIR))?;
        remove(&data_dir.join(holm_node_base::usage::DIR))?;
        remove(&data_dir.join(holm_node_base::web::certificate::DIR))?;
        remove(&disks).and_then(|()| remove(&data_dir.join("images")))
    })?;
    if let Some(config) = &config {
        let run = args.run_dir.as_ref().unwrap_or(&config.run_dir).clone();
        Dirs { data: data_dir.clone(), run }.end_line().context("cannot end this node's line to its top")?;
        std::fs::rename(&settings, data_dir.join(format!("{FILE}.before-reset")))
            .with_context(|| format!("cannot rename {}", settings.display()))?;
    }
    // The node is gone by now, so a closed output is no error.
    let _ = writeln!(
        std::io::stdout(),
        "{loss}\nDone. Next: run `holm node token create` on another node, and then `holmd join TOKEN` here. In an \
         open cluster, run `holmd join --seed HOST:PORT` instead."
    );
    Ok(())
}

/// Removes the DRBD resources and their tunnel, which outlive the daemon and keep the files open.
fn stop_replication(disks: &Path, run_dir: &Path) -> Result<()> {
    let drbd = holm_vmm::drbd::Drbd::new(disks, run_dir);
    let vms = drbd.vms().context("cannot list the copies of replicated VMs")?;
    for vm in &vms {
        drbd.resource(*vm).down().with_context(|| format!("cannot remove the DRBD resource of VM {vm}"))?;
    }
    if !vms.is_empty() {
        holm_net::mesh::Mesh::new(holm_net::Scope::of(run_dir))
            .remove()
            .context("cannot remove the WireGuard interface")?;
    }
    Ok(())
}

/// Refuses while the daemon or a guest of the node runs.
fn check_is_idle(config: Option<&Config>, args: &Reset, data_dir: &Path) -> Result<()> {
    let Some(config) = config else {
        if count(&vm_dir(data_dir)) > 0 {
            bail!(
                "there is no {FILE} in {}, so holmd cannot check whether guests are running. Restore the file. If this host \
                 has rebooted since holmd last ran, you can move `vms` out of that directory instead",
                data_dir.display()
            );
        }
        return Ok(());
    };
    let config =
        &Config { run_dir: args.run_dir.clone().unwrap_or(config.run_dir.clone()), ..config.clone() };
    if UnixStream::connect(config.run_dir.join("api.sock")).is_ok() {
        bail!("holmd is running on this host. Stop it first with `systemctl stop holmd`");
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let running = runtime.block_on(async {
        let hypervisor = hypervisor::open(config, data_dir).await?;
        guests::may_run(&hypervisor).await
    })?;
    if running > 0 {
        bail!(
            "{running} guests of this node are running or have an unknown state. Stop them with `holmd stop-guests`, or \
             reboot the host"
        );
    }
    Ok(())
}

/// Number of guests that have a folder or a replicated copy here.
fn count(dir: &Path) -> usize {
    let storage = Storage::new(dir);
    let shared = [storage.volumes_dir(), storage.copies_dir(), storage.trash_dir()];
    let folders = [dir, shared[1].as_path()].into_iter().flat_map(std::fs::read_dir).flatten().flatten();
    let of_guests = folders.filter(|entry| entry.path().is_dir() && !shared.contains(&entry.path()));
    of_guests.map(|entry| entry.file_name()).collect::<BTreeSet<_>>().len()
}

/// `name` in `dir`, with a number if it is taken.
fn free_name(dir: &Path, name: &str) -> PathBuf {
    let numbered = (2..).map(|n| dir.join(format!("{name}-{n}")));
    let mut names = std::iter::once(dir.join(name)).chain(numbered);
    names.find(|path| !path.exists()).expect("numbers do not end")
}

/// Empties a directory that is mounted elsewhere, and so must keep its name.
fn move_entries(from: &Path, to: &Path) -> std::io::Result<()> {
    std::fs::create_dir(to)?;
    std::fs::set_permissions(to, from.metadata()?.permissions())?;
    let entries = std::fs::read_dir(from)?.collect::<Result<Vec<_>, _>>()?;
    entries.iter().try_for_each(|entry| std::fs::rename(entry.path(), to.join(entry.file_name())))
}

/// Removes a directory; one that is a mount point stays, empty.
fn remove(dir: &Path) -> std::io::Result<()> {
    match std::fs::remove_dir_all(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy && is_mount_point(dir) => Ok(()),
        done => done,
    }
}
