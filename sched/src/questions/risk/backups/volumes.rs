//! Finds the backup that would serve a detached volume best after a loss.

use holm_model::accepted_risk::{DataAtRisk, LossKind};
use holm_model::backup::{Backup, VOLUME_PREFIX};
use holm_model::backups::volumes::{node_of, position_in, was_used};
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::volume::Volume;

use super::{Catalog, Prospect, doubt_repository, least_loss};

impl Catalog<'_> {
    pub fn best_of_volume(&self, volume: &Volume, loss: LossKind) -> Prospect {
        let (state, advice) = (self.state, self.advice_for_volume(volume));
        let without_backup =
            |data, reason: String| Prospect { reasons: vec![reason], ..Prospect::losing(data) };
        if !was_used(volume) {
            return without_backup(DataAtRisk::Nothing, "the volume has no data yet".to_owned());
        }
        if volume.no_backup {
            return without_backup(DataAtRisk::All, format!("the volume is left out of backups. {advice}"));
        }
        let stored = |backup: &Backup| {
            position_in(state, volume, backup).filter(|_| backup.damage.is_none())?;
            let repository = state.vault.repositories.get(&backup.repository)?;
            let mut prospect = self.since(&advice, backup.content.taken_at, &[]);
            prospect.repository = Some(repository.id);
            doubt_repository(&mut prospect, repository, loss);
            if self.ends_cluster(loss, node_of(state, volume)) {
                self.doubt_sheet(&mut prospect, repository);
            }
            Some(prospect)
        };
        least_loss(state.vault.catalog.values().filter_map(stored)).unwrap_or_else(|| {
            without_backup(DataAtRisk::All, format!("the volume has no intact backup. {advice}"))
        })
    }

    fn advice_for_volume(&self, volume: &Volume) -> String {
        let Volume { name, project, .. } = volume;
        if volume.no_backup {
            format!("To include it, run `holm volume set {name} --backup on --project {project}`")
        } else if self.state.vault.repositories.is_empty() {
            "Set up backups with `holm backup repository create`".to_owned()
        } else if !self.state.supports(Feature::DetachedBackups) {
            "Backups include detached volumes only after `holm cluster upgrade`".to_owned()
        } else {
            let name = qualified_name(project, name);
            format!(
                "Run `holm backup create {VOLUME_PREFIX}{name}`, and check that a schedule covers its project"
            )
        }
    }
}
