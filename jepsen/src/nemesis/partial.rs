//! Hosts that lose one thing: their address, their LAN, a VMM, or the ability to write.
//!
//! The VMs of a host have their own file system, so a host that cannot write to it still votes.

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use crate::harness::disk::Disk;
use crate::harness::lan::{Lan, Wiring};
use crate::harness::netns::Network;
use crate::harness::{Cluster, Setup};
use crate::history::partial::Defect::{self, Dead, FullDisk, NoBridge, NoCable, NoPort, ReadOnly};
use crate::history::partial::Step::{self, Break, KillVmms, NewSubnet, Persist, Repair};
use crate::history::partial::{EMPTY, FIT, HOME};

pub const NODES: [usize; 3] = [HOME, EMPTY, FIT];
const SUBNETS: [[u8; 3]; 2] = [[10, 177, 0], [10, 178, 0]];

/// The steps of all episodes. The first six have every fault, and the first sixteen also have each one alone or for long.
pub fn episodes(mut rng: StdRng) -> Vec<Vec<Step>> {
    let (home, empty) = (|defect| Break(HOME, defect), |defect| Break(EMPTY, defect));
    let defects = [FullDisk, NoBridge, ReadOnly, NoCable, NoPort];
    let faults = [&defects.map(home)[..], &[home(Dead), NewSubnet, KillVmms]].concat();
    let sample = [
        vec![home(ReadOnly), Persist],
        vec![NewSubnet, KillVmms],
        vec![empty(ReadOnly), home(Dead)],
        vec![empty(NoBridge), home(Dead)],
        vec![empty(NoPort), home(FullDisk)],
        vec![home(NoCable)],
    ];
    let mut lasting = [NoCable, NoPort].map(|defect| vec![home(defect), Persist]).to_vec();
    lasting.push(vec![empty(NoCable), home(NoCable), Persist]);
    let mut pairs = Vec::new();
    for (at, second) in faults.iter().copied().enumerate() {
        let firsts = faults[..at].iter().copied().chain(defects.map(empty));
        pairs.extend(firsts.map(|first| vec![first, second]));
    }
    // These hosts may have no VMM to kill.
    pairs.retain(|pair| !matches!(pair[..], [Break(HOME, Dead | FullDisk), KillVmms]));
    pairs.shuffle(&mut rng);
    let mut all = Vec::new();
    for mut steps in sample.into_iter().chain(lasting).chain(faults.iter().map(|it| vec![*it])).chain(pairs) {
        if steps.iter().any(|step| matches!(step, Break(..))) {
            steps.push(Repair);
        }
        if !all.contains(&steps) {
            all.push(steps);
        }
    }
    all
}

/// Three hosts and their present defects.
pub struct Hosts {
    pub cluster: Cluster,
    pub lan: Lan,
    defects: Vec<(usize, Defect)>,
}

impl Hosts {
    /// Makes the hosts, without any node on them yet. Their daemons will find the VMM in `search_path`.
    ///
    /// # Errors
    /// If a disk or a network cannot be made.
    pub fn prepare(search_path: String) -> Result<Self> {
        let setup = Setup { search_path: Some(search_path), networks: true, ..Setup::real(NODES.len()) };
        let mut cluster = Cluster::prepare_isolated(&setup)?;
        for daemon in &cluster.daemons {
            let mut disk = Disk::new(daemon.dir().join("vms.img"), daemon.dir().join("vms"))?;
            disk.bind(&daemon.vm_root())?;
            cluster.scratch.disks.push(disk);
        }
        let lan = Lan::new(cluster.network.as_ref().context("the hosts have no network")?)?;
        let mut hosts = Self { cluster, lan, defects: Vec::new() };
        hosts.network().install_router(SUBNETS[0])?;
        NODES.into_iter().try_for_each(|node| hosts.wire(node))?;
        Ok(hosts)
    }

    pub fn network(&mut self) -> &mut Network {
        self.cluster.network.as_mut().expect("isolated hosts have a network")
    }

    /// Takes a step, without any command to Holm.
    ///
    /// # Errors
    /// If it has no effect.
    pub fn take(&mut self, step: Step) -> Result<()> {
        match step {
            Break(node, defect) => self.add(node, defect),
            NewSubnet => {
                let alive: Vec<_> = NODES.into_iter().filter(|node| !self.has(*node, Dead)).collect();
                self.power_off(&alive)?;
                self.network().install_router(SUBNETS[1])?;
                alive.into_iter().try_for_each(|node| self.power_on(node))
            }
            KillVmms => {
                let vmms = self.cluster.vmms_of(HOME);
                ensure!(!vmms.is_empty(), "there is no VMM to kill");
                vmms.iter().try_for_each(|(_, vmm)| vmm.kill())
            }
            Persist => Ok(()),
            Repair => self.repair(),
        }
    }

    fn add(&mut self, node: usize, defect: Defect) -> Result<()> {
        self.defects.push((node, defect));
        match defect {
            ReadOnly => self.disk(node).raise_error(),
            FullDisk | NoBridge => self.reboot(node),
            NoCable | NoPort => self.wire(node),
            Dead => self.power_off(&[node]),
        }
    }

    fn repair(&mut self) -> Result<()> {
        while let Some((node, defect)) = self.defects.pop() {
            match defect {
                ReadOnly => self.reboot(node),
                FullDisk => self.disk(node).make_room(),
                NoBridge | NoCable | NoPort => self.wire(node),
                Dead => self.power_on(node),
            }?;
        }
        Ok(())
    }

    fn reboot(&mut self, node: usize) -> Result<()> {
        self.power_off(&[node])?;
        self.power_on(node)
    }

    fn power_off(&mut self, nodes: &[usize]) -> Result<()> {
        self.cluster.revive()?;
        // The hosts' processes keep this mount in their own namespaces.
        nodes.iter().try_for_each(|node| self.disk(*node).unbind())?;
        self.cluster.power_off(nodes)?;
        for node in nodes {
            self.disk(*node).unmount()?;
            Lan::reset(self.network(), *node)?;
        }
        Ok(())
    }

    fn power_on(&mut self, node: usize) -> Result<()> {
        let vm_root = self.cluster.daemons[node].vm_root();
        self.cluster.boot(node)?;
        self.disk(node).mount()?;
        self.disk(node).bind(&vm_root)?;
        if self.has(node, FullDisk) {
            self.disk(node).fill()?;
        }
        if self.has(node, ReadOnly) {
            self.disk(node).raise_error()?;
        }
        self.wire(node)?;
        self.cluster.daemons[node].start()
    }

    fn wire(&mut self, node: usize) -> Result<()> {
        let [has_bridge, has_port, has_cable] = [NoBridge, NoPort, NoCable].map(|it| !self.has(node, it));
        Lan::wire(self.network(), node, Wiring { has_bridge, has_port, has_cable })
    }

    fn has(&self, node: usize, defect: Defect) -> bool {
        self.defects.contains(&(node, defect))
    }

    fn disk(&mut self, node: usize) -> &mut Disk {
        &mut self.cluster.scratch.disks[NODES.len() + node]
    }
}

#[cfg(test)]
mod tests {
    use crate::run::Test;

    #[test]
    fn default_run_has_every_episode_once() {
        let episodes = super::episodes(crate::seed::stream(1, "nemesis", 0));
        assert_eq!((episodes.len(), Test::Partial.specified_rounds()), (78, 78));
    }
}
