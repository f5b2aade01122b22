//! Finds the backup that would serve a VM best after a loss, and each reason to doubt it.

mod volumes;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, Ipv6Addr};

use holm_model::accepted_risk::{DataAtRisk, LossKind, Weakness};
use holm_model::backup::{Backup, DAY_MS, Location, Repository};
use holm_model::backups::{is_backup_of, is_misdated, lineage};
use holm_model::disk::Disk;
use holm_model::disk_series::{in_backup, last_with, of_disk, of_image};
use holm_model::lost_disks;
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::vm::Vm;
use holm_model::{NodeId, State, Timestamp, VmId};

use super::prospect::Prospect;

/// The age limit without one in the alert policy. A daily schedule has missed a whole run by then.
const OLD_MS: u64 = 2 * DAY_MS;

pub struct Catalog<'a> {
    state: &'a State,
    now: Timestamp,
    by_vm: BTreeMap<VmId, Vec<&'a Backup>>,
}

impl<'a> Catalog<'a> {
    pub fn new(state: &'a State, now: Timestamp) -> Self {
        let mut by_vm: BTreeMap<VmId, Vec<&Backup>> = BTreeMap::new();
        for (vm, backup) in state.vault.catalog.values().filter_map(|it| Some((it.vm()?, it))) {
            by_vm.entry(vm).or_default().push(backup);
        }
        Self { state, now, by_vm }
    }

    /// A backup without doubts goes before a newer one with doubts.
    pub fn best(&self, vm: &Vm, loss: LossKind) -> Prospect {
        let saved = lineage(self.state, vm.id).filter_map(|id| self.by_vm.get(&id)).flatten().copied();
        let saved: Vec<&Backup> = saved.filter(|it| is_backup_of(self.state, it, vm)).collect();
        let stored = saved.iter().filter_map(|backup| self.stored(vm, backup, loss));
        let mut best = least_loss(stored.chain(self.downloaded(vm, &saved))).unwrap_or_else(|| {
            let mut none = Prospect::losing(DataAtRisk::All);
            self.state.local_disks_of(vm).iter().for_each(|disk| none.loses_disk(disk.id, disk.size_gib));
            let lack = if saved.is_empty() { "no backup" } else { "no intact backup of its present disks" };
            none.note(format!("the VM has {lack}. {}", self.advice(vm)));
            none
        });
        if saved.iter().any(|it| it.damage.is_some() && Some(it.content.taken_at) > best.backup_at) {
            best.note("a damaged backup does not count. To see it, run `holm backup list`");
        }
        for (volume, disk) in self.state.local_volumes_of(vm).filter(|(volume, _)| volume.no_backup) {
            let last = last_with(self.state, disk.id, saved.iter().copied());
            let last = last.map(|it| format!(". Its last backup is {}", it.short_id()));
            best.loses_disk(disk.id, disk.size_gib);
            best.note(format!(
                "the volume `{0}` is left out of backups{1}. To include it, run `holm volume set {0} --backup on`",
                volume.name,
                last.unwrap_or_default()
            ));
        }
        best
    }

    fn advice(&self, vm: &Vm) -> String {
        if self.state.vault.repositories.is_empty() {
            return "Set up backups with `holm backup repository create`".to_owned();
        }
        let name = qualified_name(&vm.project, &vm.name);
        format!("Run `holm backup create {name}`, and check that a schedule covers the VM")
    }

    /// The result of a backup from `at` that lacks some disks.
    fn since(&self, advice: &str, at: Timestamp, lacks: &[Disk]) -> Prospect {
        let mut prospect = Prospect::losing(DataAtRisk::SinceBackup);
        let limit_ms = match self.state.alerts.policy.backup_max_age_s {
            0 => OLD_MS,
            seconds => u64::from(seconds) * 1_000,
        };
        if is_misdated(at, self.now) {
            let reason = "the backup is dated in the future, so its age is unknown. Check the clock";
            prospect.weaken(Weakness::OldBackup, format!("{reason}. {advice}"));
        } else {
            prospect.returns_to(at);
            if self.now.since_ms(at) > limit_ms {
                prospect.weaken(Weakness::OldBackup, format!("the backup is old. {advice}"));
            }
        }
        lacks.iter().for_each(|disk| prospect.loses_disk(disk.id, disk.size_gib));
        if !lacks.is_empty() {
            let reason = format!("the backup lacks a disk that was added or replaced later. {advice}");
            prospect.weaken(Weakness::PartialBackup, reason);
        }
        prospect
    }

    /// The present local disks of `vm` that `backup` has, and those that it lacks. Neither includes the
    /// volumes that are left out on purpose.
    fn coverage(&self, vm: &Vm, backup: &Backup) -> (Vec<Disk>, Vec<Disk>) {
        let (mut disks, series) = (self.state.local_disks_of(vm), in_backup(backup));
        disks.retain(|disk| {
            !self.state.local_volumes_of(vm).any(|(it, own)| it.no_backup && own.id == disk.id)
        });
        // A lost VM has no other root disk than the one that it awaits.
        let is_awaited = lost_disks::stays_empty(self.state, vm)
            && lost_disks::backup_of(self.state, vm, Some(backup.repository))
                .is_some_and(|it| it.id == backup.id);
        disks
            .into_iter()
            .partition(|disk| is_awaited && disk.is_root() || series.contains(&of_disk(self.state, disk.id)))
    }

    fn stored(&self, vm: &Vm, backup: &Backup, loss: LossKind) -> Option<Prospect> {
        let (state, (has, lacks)) = (self.state, self.coverage(vm, backup));
        if backup.damage.is_some() || (has.is_empty() && !lacks.is_empty()) {
            return None;
        }
        let repository = state.vault.repositories.get(&backup.repository)?;
        let mut prospect = self.since(&self.advice(vm), backup.content.taken_at, &lacks);
        prospect.repository = Some(repository.id);
        doubt_repository(&mut prospect, repository, loss);
        if self.ends_cluster(loss, vm.claim.as_ref().map(|claim| claim.node)) {
            self.doubt_sheet(&mut prospect, repository);
            self.doubt_images(&mut prospect, vm, backup);
        }
        self.add_drill(&mut prospect, vm, backup);
        Some(prospect)
    }

    /// The repository's key and the images are lost with the last node.
    fn ends_cluster(&self, loss: LossKind, own: Option<NodeId>) -> bool {
        loss == LossKind::Site || !self.state.nodes.values().any(|node| node.up && Some(node.id) != own)
    }

    fn doubt_sheet(&self, prospect: &mut Prospect, repository: &Repository) {
        let (state, name) = (self.state, &repository.name);
        if !repository.is_sheet_confirmed {
            let first =
                if !state.supports(Feature::BackupSeries) { "`holm cluster upgrade`, and then " } else { "" };
            let confirm = format!("`holm backup repository set {name} --test-passphrase`");
            let reason = format!(
                "a restore would need the recovery sheet, which is not confirmed. Run {first}{confirm}"
            );
            prospect.weaken(Weakness::UnconfirmedSheet, reason);
        }
    }

    fn doubt_images(&self, prospect: &mut Prospect, vm: &Vm, backup: &Backup) {
        let (state, content) = (self.state, &backup.content);
        let images = vm.spec.images().filter_map(|id| state.images.get(&id));
        let images: BTreeSet<_> = images.filter_map(|image| of_image(&image.sha256)).collect();
        if !content.left_out.is_empty() && images.iter().any(|image| !content.series.contains(image)) {
            let reason = format!("the backup lacks {}. {}", content.left_out.join(", "), self.advice(vm));
            prospect.weaken(Weakness::MissingImage, reason);
        }
    }

    fn add_drill(&self, prospect: &mut Prospect, vm: &Vm, backup: &Backup) {
        let vault = &self.state.vault;
        let Some(results) = vault.results.get(&vm.id) else { return };
        if let Some(cause) = &results.drill_failure {
            let name = qualified_name(&vm.project, &vm.name);
            let reason =
                format!("the latest drill failed: {cause}. To repeat it, run `holm backup drill {name}`");
            prospect.weaken(Weakness::FailedDrill, reason);
            return;
        }
        let proved = results.proved_backup.and_then(|id| vault.catalog.get(&(backup.repository, id)));
        if proved.is_some_and(|it| it.damage.is_none() && self.coverage(vm, it).1.is_empty()) {
            prospect.drilled_at = results.drill_passed_at.filter(|at| !is_misdated(*at, self.now));
        }
    }

    fn downloaded(&self, vm: &Vm, saved: &[&Backup]) -> Option<Prospect> {
        let state = self.state;
        let at = if !state.supports(Feature::BackupSeries) {
            // Such a cluster has one time for both kinds of backup.
            state
                .backups
                .get(&vm.id)
                .copied()
                .filter(|at| saved.iter().all(|it| it.content.taken_at < *at))?
        } else {
            *state.vault.exported_at.get(&vm.id)?
        };
        let later = state.local_volumes_of(vm).filter(|(it, _)| !it.no_backup && it.created_at > at);
        let lacks: Vec<Disk> = later.map(|(_, disk)| disk.clone()).collect();
        let mut prospect = self.since(&self.advice(vm), at, &lacks);
        prospect.weaken(
            Weakness::Downloaded,
            "the backup was made with `holm vm backup`. Holm cannot check where its files are, or which disks they have",
        );
        Some(prospect)
    }
}

fn least_loss(prospects: impl Iterator<Item = Prospect>) -> Option<Prospect> {
    prospects.min_by_key(|it| {
        let is_old = it.exposure.weaknesses.contains(&Weakness::OldBackup);
        (it.exposure.data, is_old, it.repository.is_none(), Reverse(it.backup_at))
    })
}

fn doubt_repository(prospect: &mut Prospect, repository: &Repository, loss: LossKind) {
    let Repository { name, location, problems, writer, .. } = repository;
    let lost = loss.as_str();
    let doubt = match location {
        Location::Directory(_) => Some("is a directory"),
        Location::Bucket(bucket) => is_local(&bucket.endpoint).then_some("has a local address"),
    };
    match (repository.off_site, doubt) {
        (Some(true), _) => prospect.note(format!("an administrator has stated that `{name}` is off site")),
        (Some(false), _) => prospect.weaken(
            Weakness::UnknownPlace,
            format!("the repository `{name}` is at this site, so it may be lost with the {lost}. Add one that is off site"),
        ),
        (None, Some(doubt)) => prospect.weaken(
            Weakness::UnknownPlace,
            format!(
                "the repository `{name}` {doubt}, so it may be lost with the {lost}. If it is at another site, run \
                 `holm backup repository set {name} --off-site yes`"
            ),
        ),
        (None, None) => prospect.note(format!("this assumes that the S3 store of `{name}` is not lost with the {lost}")),
    }
    if problems.is_unreadable || problems.is_ahead || problems.check.is_some() || problems.backup.is_some() {
        let reason = format!("the repository has a problem. Run `holm backup repository show {name}`");
        prospect.weaken(Weakness::UnverifiedStore, reason);
    } else if writer.is_none() {
        let reason = format!("this cluster only reads `{name}`, so another one may have removed the backup");
        prospect.weaken(Weakness::UnverifiedStore, reason);
    }
}

/// Whether a URL has a host that exists only within a private network.
fn is_local(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest).to_ascii_lowercase();
    if let Some((address, _)) = rest.strip_prefix('[').and_then(|it| it.split_once(']')) {
        return !address.parse::<Ipv6Addr>().is_ok_and(|it| (0x2000..0x4000).contains(&it.segments()[0]));
    }
    let host = rest.split([':', '/']).next().unwrap_or_default();
    match host.parse::<Ipv4Addr>() {
        Ok(address) => address.is_private() || address.is_loopback() || address.is_link_local(),
        Err(_) => host
            .rsplit_once('.')
            .is_none_or(|(_, top)| ["arpa", "home", "internal", "lan", "local", "localhost"].contains(&top)),
    }
}
