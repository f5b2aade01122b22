//! `holmd check-spare`: compares this host with the demands of a dead node's place. It changes nothing.

use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, Result};
use holm_api::text::bytes;
use holm_node_agent::node_report::{DISK_RESERVE_GIB, memory_reserve_mib};
use holm_node_base::config::{Config, Listen, profile};
use holm_node_base::spare::fitness::{Fitness, Needs, Storage};
use holm_vmm::cloud_hypervisor::{firmware, screen_rom};

use super::storage;
use crate::commands::check_release::{boot_guest, check_cluster_version, check_programs};
use crate::commands::output::print;

pub fn run(data_dir: &Path) -> Result<()> {
    let needs: Needs = serde_json::from_reader(std::io::stdin()).context("cannot read the demands")?;
    print(&serde_json::to_string(&examine(data_dir, &needs)?)?);
    Ok(())
}

pub fn examine(data_dir: &Path, needs: &Needs) -> Result<Fitness> {
    let keys = Some(holm_release::Installation::any().keys()?.keys);
    let mut fitness = Fitness { keys, ..Fitness::default() };
    let mut require = |what: &str, result: Result<()>| {
        fitness.obstacles.extend(result.err().map(|error| format!("{what}: {error:#}")))
    };
    require(
        "its release does not fit",
        check_cluster_version(needs.cluster_version).and_then(|()| check_programs()),
    );
    for address in &needs.listen {
        require(
            &format!("it cannot listen on {address}"),
            TcpListener::bind(address).map(drop).map_err(Into::into),
        );
    }
    if needs.runs_guests {
        let booted = boot_guest(None, data_dir, true);
        fitness.warnings.extend(booted.as_ref().ok().filter(|own| !needs.hypervisor.is_empty() && **own != needs.hypervisor).map(|own| {
            format!("the spare has Cloud Hypervisor {own}, but the old node had {}. A running VM cannot migrate to an older version", needs.hypervisor)
        }));
        require("it cannot run guests", booted.map(drop));
    }
    if needs.needs_firmware {
        require("it cannot boot disk images", firmware::find(None).map(drop).map_err(anyhow::Error::msg));
    }
    if needs.has_copies {
        require("it cannot hold copies", holm_vmm::drbd::check_software().map_err(Into::into));
    }
    if needs.encrypts_copies {
        require("it cannot encrypt the traffic of copies", holm_net::mesh::check().map_err(Into::into));
    }
    let memory_mib = holm_vmm::host::memory_mib().context("cannot read the size of the memory")?;
    require(
        "it has too little memory",
        compare(memory_mib.saturating_sub(memory_reserve_mib(memory_mib)) << 20, needs.memory_mib << 20),
    );
    let chosen = match &needs.erase_disk {
        Some(serial) => storage::choose_erased(data_dir, serial),
        None => storage::choose(data_dir, &needs.storage),
    };
    match chosen {
        Ok(chosen) => {
            require(
                "it has too little disk space",
                compare(chosen.size_bytes.saturating_sub(DISK_RESERVE_GIB << 30), needs.disk_gib << 30),
            );
            (fitness.storage, fitness.storage_arguments) = (chosen.description, chosen.arguments);
        }
        Err(error) => require(
            "it has no storage for VM disks",
            Err(anyhow::anyhow!("{error:#}{}", storage::erasable())),
        ),
    }
    if needs.erase_disk.is_none() && matches!(needs.storage, Storage::Device(_) | Storage::EmptyDisk) {
        fitness.warnings.push("only both ends of the device were checked so far. The join reads all of it, and stops if it finds data".into());
    }
    if needs.has_screens
        && let Err(why) = screen_rom::find(None)
    {
        fitness.warnings.push(format!("the spare cannot give VMs their screens: {why}"));
    }
    check_settings(needs, &mut fitness);
    let is_missing = |device: &&String| nix::net::if_::if_nametoindex(device.as_str()).is_err();
    let missing = |device| {
        format!(
            "it has no network device `{device}`, which a bridge network uses. Give an interface of the spare that name"
        )
    };
    fitness.obstacles.extend(needs.devices.iter().filter(is_missing).map(missing));
    fitness.warnings.extend(
        needs
            .other_devices
            .difference(&needs.devices)
            .filter(is_missing)
            .map(|it| format!("on the spare, {}", missing(it))),
    );
    Ok(fitness)
}

fn compare(offered_bytes: u64, needed_bytes: u64) -> Result<()> {
    anyhow::ensure!(
        needed_bytes <= offered_bytes,
        "the VMs need {}, but it can give them {}",
        bytes(needed_bytes),
        bytes(offered_bytes)
    );
    Ok(())
}

fn check_settings(needs: &Needs, fitness: &mut Fitness) {
    let [peer, api] = needs.listen[..] else { return };
    let plain = |listen| Listen { listen, advertise: None };
    let config = profile::apply(&Config::new("spare".to_owned(), plain(peer), plain(api)), &needs.settings);
    let config = match config
        .and_then(|config| config.check(true).map(|()| config).map_err(|error| error.to_string()))
    {
        Ok(config) => config,
        Err(why) => return fitness.obstacles.push(format!("it cannot use a setting of the old node: {why}")),
    };
    let lacks = |capability| capability == Some(holm_model::rolling_reboot::NO_COMMAND);
    let cycle = config.ups.as_ref().and_then(|ups| ups.examine_cycle_command());
    let commands = [
        ("reboot.command", lacks(config.reboot.capability())),
        ("shutdown.command", lacks(config.power_off().capability())),
        ("ups.cycle_command", cycle.is_some_and(|it| it != holm_model::power::CycleCommand::Ready)),
    ];
    let missing = commands.into_iter().filter(|(_, is_missing)| *is_missing);
    fitness.warnings.extend(missing.map(|(key, _)| format!("the spare lacks the program of `{key}`")));
}
