//! Makes the order of each cell from the file of a rollout. A cell gets only its own variables and secrets.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_api::rollout::{RolloutRow, StartRollout};
use holm_api::site::{ApplyOptions, ApplySite, LocalEdits, SiteSource};
use holm_model::backup::TimeWindow;
use holm_model::image::Image;
use holm_model::rollout::{Rollout, TARGETS_MAX};
use holm_model::{ClusterId, Kind, Revision, State, wanted};
use holm_node_base::host::time_window::HOST_ZONE;
use holm_node_cells::exchange::{ApprovedAt, HostOrder, SiteOrder, WantedImage};
use holm_site_file::{Parsed, Record, Site};
use serde::{Deserialize, Serialize};

use super::pushes::select;
use crate::backups::calendar;
use crate::images::download::admit_transfer;
use crate::sites::order::unpack;
use crate::sites::{check_head, file_failure};
use crate::{Failure, Project, Result};

pub type Variables = BTreeMap<String, String>;

/// The part of a rollout that its record stores. Fields are only added, with defaults.
#[derive(Serialize, Deserialize)]
pub struct Stored {
    source: SiteSource,
    pub(super) options: ApplyOptions,
    window: Option<String>,
    time_zone: Option<String>,
    pub(super) variables: BTreeMap<ClusterId, Variables>,
    /// Whether `variables` come from earlier rollouts. The values that this one gives to all cells then take precedence.
    #[serde(default)]
    pub(super) is_inherited: bool,
    /// The digests of the top's images at the start, by name. Later waves must get the same bytes as the first.
    pub images: BTreeMap<String, String>,
    /// Whether cells get only `images`. A caller that is limited to cells must not obtain an image that is imported later.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_confined: bool,
    /// A revision of the generation that each cell had at the start. None if release 0.4.0 has started the rollout.
    #[serde(default)]
    pub(super) seen: Option<BTreeMap<ClusterId, Revision>>,
    /// The work of a rollout for hosts, which has no file. Each cell has its own window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) hosts: Option<HostOrder>,
}

pub struct Orders<'a> {
    stored: &'a Stored,
    parsed: Parsed,
}

pub(super) fn seen_revisions(state: &State, cells: &[ClusterId]) -> BTreeMap<ClusterId, Revision> {
    let seen = |id: &ClusterId| match state.fleet.observations.get(id) {
        Some(report) => Some((*id, report.began)),
        None => state.cells.cells.get(id).map(|cell| (*id, cell.known)),
    };
    cells.iter().filter_map(seen).filter(|(_, revision)| revision.0 > 0).collect()
}

/// Empty for the rollout of a site file.
pub(super) fn host_work(rollout: &Rollout) -> HostOrder {
    let stored = rollout.is_for_hosts().then(|| unpack::<Stored>(&rollout.order).ok()).flatten();
    stored.and_then(|stored| stored.hosts).unwrap_or_default()
}

/// Whether the rollout's file gives this image of the top to the cell. A file that cannot be read gives none.
pub fn declares_image(state: &State, rollout: &Rollout, cell: ClusterId, image: &Image) -> bool {
    let target = rollout.targets.get(&cell).filter(|it| wanted::counts(state, (rollout, *it)));
    let Some(target) = target.filter(|_| !rollout.is_for_hosts()) else { return false };
    let is_it =
        |name: &str| state.find_usable_image(&rollout.project, name).is_some_and(|it| it.id == image.id);
    let Ok(stored) = unpack::<Stored>(&rollout.order) else { return false };
    let read = Orders::new(&stored).and_then(|orders| orders.read(cell, &target.name));
    read.is_ok_and(|(site, _)| {
        site.records.iter().any(|it| matches!(&it.record, Record::Image(wanted) if is_it(&wanted.name) && stored.may_send(&wanted.name)))
    })
}

impl Stored {
    /// Also returns the cells, in the order in which they fill the waves.
    pub fn new(state: &State, project: &Project, body: &StartRollout) -> Result<(Self, Vec<ClusterId>)> {
        let names: Vec<String> = body.cells.iter().map(|row| row.cell.clone()).collect();
        if let Some(name) = names.iter().find(|name| project.find_cell(state, name).is_none()) {
            return Err(Failure::unknown_reference("cells", Kind::Cell, name));
        }
        let (mut cells, mut variables) = (select(state, &names, &body.selector)?, BTreeMap::new());
        cells.retain(|cell| project.covers(state, Some(*cell)));
        if cells.is_empty() {
            return Err(
                Failure::invalid("selector", "matches no cell").hint("`holm cell list` shows the labels")
            );
        }
        if cells.len() > TARGETS_MAX {
            return Err(Failure::invalid("cells", format!("must have at most {TARGETS_MAX} cells")));
        }
        for RolloutRow { cell, variables: own } in &body.cells {
            if state.cells.find(cell).is_some_and(|it| variables.insert(it.id, own.clone()).is_some()) {
                return Err(Failure::invalid("cells", format!("has cell `{cell}` twice")));
            }
        }
        let local_edits = if body.options.local_edits == LocalEdits::Revert {
            LocalEdits::Revert
        } else {
            LocalEdits::Keep
        };
        let options = ApplyOptions { local_edits, ..body.options };
        Ok((
            Self {
                source: body.source.clone(),
                options,
                window: body.window.clone(),
                time_zone: body.time_zone.clone(),
                variables,
                is_inherited: false,
                images: BTreeMap::new(),
                is_confined: false,
                seen: Some(seen_revisions(state, &cells)),
                hosts: None,
            },
            cells,
        ))
    }

    fn may_send(&self, image: &str) -> bool {
        !self.is_confined || self.images.contains_key(image)
    }

    pub(super) fn approved_at(&self, cell: ClusterId) -> Option<ApprovedAt> {
        Some(ApprovedAt {
            own: self.seen.as_ref()?.get(&cell).copied().unwrap_or_default(),
            missed: Vec::new(),
        })
    }

    /// Whether the rollout gives this variable to all cells.
    pub(super) fn sets(&self, name: &str) -> bool {
        self.source.variables.contains_key(name)
            || name == "window" && self.window.is_some()
            || name == "time_zone" && self.time_zone.is_some()
    }

    fn variables_of(&self, cell: ClusterId) -> Variables {
        let own = self.variables.get(&cell).cloned().unwrap_or_default();
        let mut all = self.source.variables.clone();
        all.extend(own.into_iter().filter(|(name, _)| !(self.is_inherited && self.sets(name))));
        all
    }

    pub(super) fn window_of(&self, cell: ClusterId) -> Result<Option<TimeWindow>> {
        let own = self.variables_of(cell);
        let zone = own
            .get("time_zone")
            .or(self.time_zone.as_ref())
            .map_or(Ok(HOST_ZONE.to_owned()), |zone| calendar::checked_zone(Some(zone)))?;
        own.get("window").or(self.window.as_ref()).map(|text| calendar::parse_window(text, zone)).transpose()
    }
}

impl<'a> Orders<'a> {
    pub fn new(stored: &'a Stored) -> Result<Self> {
        Ok(Self { stored, parsed: Parsed::new(&stored.source.text).map_err(file_failure)? })
    }

    /// The file as one cell reads it, and the order for that cell.
    pub fn of(
        &self,
        state: &State,
        project: &Project,
        cell: ClusterId,
        name: &str,
    ) -> Result<(Site, SiteOrder)> {
        let Stored { options, images: pinned, .. } = self.stored;
        let (site, source) = self.read(cell, name)?;
        check_head(&site, project)?;
        let window = self.stored.window_of(cell)?;
        let mut images = Vec::new();
        for declared in &site.records {
            // The cell's refusal could quote a secret, and would become part of the rollout's status.
            if let Record::Vm(vm) = &declared.record
                && let Some(Err(refusal)) = vm.request.user_data.as_deref().map(holm_api::user_data::check)
            {
                return Err(Failure::new(
                    Code::InvalidField,
                    format!("line {}: user_data: {refusal}", declared.line),
                ));
            }
            let Record::Image(wanted) = &declared.record else { continue };
            let image = state.find_usable_image(project.name(), &wanted.name);
            if pinned.get(&wanted.name).is_some_and(|digest| image.is_none_or(|it| it.sha256 != *digest)) {
                let detail =
                    format!("the top no longer has the image `{}` that the rollout began with", wanted.name);
                return Err(Failure::new(Code::WrongState, detail)
                    .hint("import the same file again, share it if it belongs to another project, or start a new rollout"));
            }
            let Some(image) = image.filter(|_| self.stored.may_send(&wanted.name)) else { continue };
            admit_transfer(state, project, image, &wanted.name)?;
            if wanted.sha256.as_ref().is_some_and(|hex| !hex.trim().eq_ignore_ascii_case(&image.sha256)) {
                let detail = format!(
                    "line {}: the top's image `{}` has another SHA-256 than the file gives",
                    declared.line, wanted.name
                );
                return Err(Failure::new(Code::InvalidField, detail));
            }
            images.push(WantedImage::of(image));
        }
        let request = ApplySite { source, options: *options };
        let approved_at = self.stored.approved_at(cell);
        Ok((site, SiteOrder { request, images, window, approved_at, ..SiteOrder::default() }))
    }

    /// The file as one cell reads it, and its source with only the variables and secrets that it uses.
    pub(super) fn read(&self, cell: ClusterId, name: &str) -> Result<(Site, SiteSource)> {
        let (source, mut variables) = (&self.stored.source, self.stored.variables_of(cell));
        variables.insert("cell".to_owned(), name.to_owned());
        let mut paths = BTreeSet::new();
        let mut load = |path: &str| {
            paths.insert(path.to_owned());
            source.files.get(path).cloned().ok_or_else(|| "the request does not include it".to_owned())
        };
        let (site, unused) = self.parsed.read(&variables, &mut load).map_err(file_failure)?;
        variables.retain(|name, _| !unused.contains(name));
        let files = paths.into_iter().map(|path| (path.clone(), source.files[&path].clone())).collect();
        Ok((site, SiteSource { text: source.text.clone(), variables, files }))
    }

    /// The variables that the file declares or uses, and those that a rollout reads itself.
    pub(super) fn variable_names(&self) -> Result<BTreeSet<String>> {
        let mut names = self.parsed.variable_names().map_err(file_failure)?;
        names.extend(["window", "time_zone"].map(str::to_owned));
        Ok(names)
    }

    pub(super) fn renamed_from(&self) -> Option<String> {
        self.parsed.head_value("renamed_from", &self.stored.source.variables)
    }

    /// The name in the file, followed by its earlier name, as far as they need no variables of a cell.
    pub(super) fn names(&self) -> Vec<String> {
        let value = |key| self.parsed.head_value(key, &self.stored.source.variables);
        ["name", "renamed_from"].into_iter().filter_map(value).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confined_rollout_sends_only_the_images_that_it_began_with() {
        let stored = r#"{"source": {"text": ""}, "options": {}, "variables": {}, "images": {"till": "ab"}}"#;
        let stored: Stored = serde_json::from_str(stored).unwrap();
        assert!(stored.may_send("server"));
        let confined = Stored { is_confined: true, ..stored };
        assert!(confined.may_send("till") && !confined.may_send("server"));
    }

    #[test]
    fn rollout_of_0_4_0_has_no_moment_of_approval() {
        let stored = r#"{"source": {"text": ""}, "options": {}, "variables": {}, "images": {}}"#;
        let stored: Stored = serde_json::from_str(stored).unwrap();
        assert!(stored.approved_at(ClusterId::default()).is_none());
    }
}
