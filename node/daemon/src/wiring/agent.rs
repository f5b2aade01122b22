//! Starts the tasks of the agent.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use holm_node_agent::guest_test::GuestTest;
use holm_node_agent::host_facts::Cpu;
use holm_node_agent::host_parts::DedicatedParts;
use holm_node_agent::images::{self, Images};
use holm_node_agent::lvm_filter::LvmFilter;
use holm_node_agent::node_report::{self, NodeSettings};
use holm_node_agent::orphans::Orphans;
use holm_node_agent::{
    adopt, fence, file_report, image_deletions, jobs, load, migration, mirror_snapshots, network,
    peer_addresses, power, reboot, replication_link, screens, snapshot_schedule, storage_identity, trash,
    usage, vms, volumes,
};
use holm_node_background::release_parts::ReleaseParts;
use holm_node_background::{host_updates, upgrade};
use holm_node_base::app::Shared;
use holm_node_base::config::{Config, HypervisorChoice, profile};
use holm_node_base::health::{ProbePaths, SmartSource};
use holm_node_base::host::hypervisor::{expects_real_guests, vm_dir};
use holm_node_base::lease;
use holm_vmm::image_store::ImageStore;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::tasks::{essential, essential_until_done};

fn smart_source(config: &Config, data_dir: &Path) -> SmartSource {
    if config.shares_host() || config.hypervisor.kind == HypervisorChoice::Simulated {
        return SmartSource::Simulated;
    }
    SmartSource::Below(vec![data_dir.to_owned(), vm_dir(data_dir), data_dir.join("images")])
}

/// Paths and addresses that the health checks examine.
fn places(config: &Config, data_dir: &Path, images: &Arc<ImageStore>) -> ProbePaths {
    let advertised = [config.peer.advertised(), config.api.advertised()];
    let advertised = advertised.iter().filter_map(|address| address.parse::<SocketAddr>().ok());
    let addresses = advertised.chain([config.peer.listen, config.api.listen]).map(|address| address.ip());
    let vmm = config.hypervisor.binary.as_deref().and_then(Path::file_name);
    ProbePaths {
        data_dir: data_dir.to_owned(),
        vm_dir: vm_dir(data_dir),
        run_dir: config.run_dir.clone(),
        images: images.clone(),
        addresses: addresses.collect(),
        vmm: vmm.unwrap_or("cloud-hypervisor".as_ref()).to_owned(),
        proc: "/proc".into(),
        smart: smart_source(config, data_dir),
    }
}

pub fn start(
    app: &Shared,
    config: &Config,
    data_dir: &Path,
    stop: &CancellationToken,
    tasks: &TaskTracker,
    vms_runtime: &Handle,
) -> Result<()> {
    let boot_id = holm_vmm::host::boot_id().context("cannot read the host's boot id")?;
    let guest_test = GuestTest::new(app.clone(), &config.hypervisor, data_dir)?;
    let updates = host_updates::Context::new(app.clone(), config, data_dir, boot_id, config.shares_host());
    let (usb_report, usb) = tokio::sync::watch::channel(None);
    let lvm = LvmFilter::new(config);
    let parts = ReleaseParts::new(app.clone());
    let here = NodeSettings {
        usb,
        lvm_filter: lvm.capability.subscribe(),
        software: updates.software.subscribe(),
        boot_id,
        peer_addr: config.peer.advertised(),
        api_addr: config.api.advertised(),
        ratios: config.inventory,
        dedicated: DedicatedParts {
            cpus: config.cpu.dedicated_cpus().unwrap_or_default(),
            pci: config.pci.clone(),
        },
        firmware: config.hypervisor.firmware.clone(),
        release_gaps: parts.gaps.subscribe(),
        guest_failure: guest_test.failure.subscribe(),
        expects_real_guests: expects_real_guests(config),
        cpu: Cpu::read(),
        reboot: config.reboot.clone(),
        power_off: config.power_off(),
        profile: profile::read(data_dir),
        places: places(config, data_dir, &app.images),
    };
    essential(tasks, stop, "power", power::Watch::new(app.clone(), config, boot_id).run(stop.clone()));
    let images = Images::new(app.clone());
    let orphans = Arc::new(Orphans::default());
    adopt::log_missing_protection();
    essential_until_done(tasks, "catching up", vms::catch_up(app.clone(), stop.clone()));
    let drbd = app.mirrors.drbd.clone();
    let report = node_report::run(app.clone(), here, drbd, orphans.clone(), stop.clone());
    essential(tasks, stop, "node report", report);
    essential(tasks, stop, "LVM filter", lvm.run(stop.clone()));
    essential(tasks, stop, "load", load::run(app.clone(), stop.clone()));
    essential(
        tasks,
        stop,
        "lease",
        lease::renewal::run(app.raft.clone(), app.lease.clone(), boot_id, stop.clone()),
    );
    essential(tasks, stop, "fence", fence::run(app.clone(), boot_id, stop.clone()));
    essential(tasks, stop, "host updates", host_updates::run(updates, stop.clone()));
    essential(tasks, stop, "parts of the release", parts.run(config.reboot.is_development, stop.clone()));
    if let Some(command) = config.reboot.allowed_command() {
        essential(
            tasks,
            stop,
            "reboot",
            reboot::run(app.raft.clone(), boot_id, command.to_vec(), stop.clone()),
        );
    }
    essential(
        tasks,
        stop,
        "upgrade",
        upgrade::run(app.clone(), images.clone(), data_dir.to_owned(), stop.clone()),
    );
    let _ = app.passwords.set(holm_node_base::diagnostics::redact::settings::passwords(config));
    let _ = app.settings.set(config.without_secrets());
    let networks = config.networks.enabled.then(|| holm_net::Settings {
        run_dir: config.run_dir.clone(),
        cluster: app.raft.identity().cluster,
        owner: nix::unistd::geteuid().as_raw(),
        address: peer_addresses::resolve(&config.peer.advertised())
            .first()
            .copied()
            .unwrap_or(config.peer.listen.ip()),
        resolvers: holm_net::resolvers::Resolvers::default(),
        managers: holm_net::managers::Managers::default(),
    });
    essential(tasks, stop, "networks", network::run(app.clone(), networks, stop.clone()));
    let (scope, peer_port) = (holm_net::Scope::of(&config.run_dir), config.peer.listen.port());
    let links = replication_link::run(app.clone(), scope, peer_port, config.networks.enabled, stop.clone());
    essential(tasks, stop, "replication links", links);
    app.usage.start_history(data_dir);
    let reader = holm_vmm::usage::Reader::new(vm_dir(data_dir), boot_id);
    tasks.spawn(usage::run(app.clone(), reader, stop.clone()));
    // The following tasks use the files of VMs, and so can hang with their disk.
    let _on = vms_runtime.enter();
    essential(tasks, stop, "storage", storage_identity::run(app.clone(), data_dir.to_owned(), stop.clone()));
    essential(tasks, stop, "test guest", guest_test.run(stop.clone()));
    essential(tasks, stop, "trash", trash::run(app.clone(), stop.clone()));
    essential(tasks, stop, "file report", file_report::run(app.clone(), boot_id, stop.clone()));
    essential(tasks, stop, "images", images::run(images.clone(), stop.clone()));
    essential(tasks, stop, "deleted images", image_deletions::run(app.clone(), stop.clone()));
    essential(tasks, stop, "jobs", jobs::run(app.clone(), images.clone(), stop.clone()));
    essential(
        tasks,
        stop,
        "copies of disks",
        holm_node_agent::mirror::run(app.clone(), images.clone(), stop.clone()),
    );
    essential(tasks, stop, "incoming VMs", migration::incoming::run(app.clone(), stop.clone()));
    essential(
        tasks,
        stop,
        "readiness checks",
        holm_node_background::readiness::run(app.clone(), stop.clone()),
    );
    essential(tasks, stop, "screens", screens::run(app.clone(), images.clone(), stop.clone()));
    // Tests describe the devices of a simulated host in a directory of their own.
    let sysfs = std::env::var_os("HOLMD_USB_SYSFS").unwrap_or_else(|| holm_vmm::usb::SYSFS.into()).into();
    essential(
        tasks,
        stop,
        "USB devices",
        holm_node_agent::usb::run(app.clone(), sysfs, usb_report, stop.clone()),
    );
    essential(tasks, stop, "snapshot schedules", snapshot_schedule::run(app.clone(), stop.clone()));
    essential(
        tasks,
        stop,
        "backups",
        holm_node_background::backups::run(app.clone(), images.clone(), stop.clone()),
    );
    essential(tasks, stop, "copies of snapshots", mirror_snapshots::run(app.clone(), stop.clone()));
    essential(tasks, stop, "volumes", volumes::run(app.clone(), orphans.clone(), stop.clone()));
    essential(tasks, stop, "VMs", vms::run(app.clone(), images, orphans, boot_id, stop.clone()));
    Ok(())
}
