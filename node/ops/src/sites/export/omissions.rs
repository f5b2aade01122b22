//! The warnings of an export, with one line for each kind of omission.

use std::collections::BTreeMap;

use holm_model::State;
use holm_model::project::DEFAULT;

/// Most names in one warning.
const NAMES_MAX: usize = 50;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub enum Omission {
    /// With the reason why the file cannot own the records.
    Foreign(String),
    Role,
    Version,
    ClusterWide,
    RecordsWithSecrets,
    Secrets,
    ImageSources,
    Passwords,
    UserData,
    Variables,
    Addresses,
    HostRules,
    ReservedPorts,
    Nodes,
    Isos,
    ExtraSpecs,
    AcceptedRisks,
    WithoutKey,
}

#[derive(Default)]
pub struct Omissions(BTreeMap<Omission, Vec<String>>);

impl Omissions {
    pub fn add(&mut self, omission: Omission, name: &str) {
        self.0.entry(omission).or_default().push(name.to_owned());
    }

    /// Only an administrator learns which cluster-wide records exist.
    pub fn add_records_without_keys(&mut self, state: &State, project: &str, is_administrator: bool) {
        for site in state.fleet.sites.values().filter(|site| site.project == project) {
            self.add(Omission::Variables, &site.name);
            if !state.supports(holm_model::version::Feature::Readiness) {
                self.add(Omission::Version, &format!("any readiness checks of site file {}", site.name));
            }
        }
        let has_disks = state.vms.values().any(|it| it.project == project)
            || state.volumes.values().any(|it| it.project == project);
        let mut kinds = vec![
            ("the project itself", project != DEFAULT),
            ("the data on disks", has_disks),
            ("snapshots", state.snapshots.values().any(|it| it.project == project)),
            ("quotas", state.quotas.contains_key(project)),
            ("key pairs", state.keypairs.values().any(|it| it.project == project)),
            ("the VMs of cells (export them in their cells)", state.cells.vms_of(project).next().is_some()),
        ];
        if is_administrator {
            kinds.extend([
                (
                    "other projects (export each with --project)",
                    state.projects.keys().any(|it| it != project),
                ),
                ("nodes with their labels and other settings", true),
                ("aggregates", !state.aggregates.is_empty()),
                ("access settings and tokens", true),
                ("the settings of the OpenStack API", state.openstack.is_some()),
                ("cells and rollouts", !state.cells.cells.is_empty()),
                ("the connection to the top", state.top.is_some()),
            ]);
        } else {
            self.add(Omission::Role, "flavors, policies, alert targets and backup repositories");
        }
        for (kind, _) in kinds.into_iter().filter(|(_, exists)| *exists) {
            self.add(Omission::WithoutKey, kind);
        }
    }

    pub fn warnings(&self) -> Vec<String> {
        self.0.iter().map(|(omission, names)| omission.warning(&listed(names))).collect()
    }
}

impl Omission {
    fn warning(&self, names: &str) -> String {
        match self {
            Self::Foreign(why) => format!("{names}: left out, because {why}"),
            Self::Role => format!("only an administrator can export cluster-wide settings such as {names}"),
            Self::Version => {
                format!("these records are left out until you run `holm cluster upgrade`: {names}")
            }
            Self::ClusterWide => format!(
                "these cluster-wide records are left out: {names}. Export the project `{DEFAULT}` for them"
            ),
            Self::RecordsWithSecrets => format!(
                "these records are left out, because they need secrets: {names}. Add them with these keys"
            ),
            Self::Secrets => format!(
                "the secrets of these records are left out: {names}. Another cluster needs these keys"
            ),
            Self::ImageSources => format!(
                "the sources of these images are left out: {names}. For another cluster, add `source` to them"
            ),
            Self::Passwords => format!(
                "the console passwords of these VMs are left out: {names}. Add `password_hash` to them"
            ),
            Self::UserData => format!(
                "the user data of these VMs is left out, because it can contain secrets: {names}. \
                 Add `user_data_file` to them"
            ),
            Self::Variables => {
                format!("any variables of these site files are left out: {names}")
            }
            Self::Addresses => format!(
                "the MAC and private addresses of these VMs are left out: {names}. Use --with-addresses for them"
            ),
            Self::HostRules => format!(
                "`same_host` and `different_host` of these VMs leave out VMs that the file lacks: {names}"
            ),
            Self::ReservedPorts => format!(
                "`allow_reserved_ports` of these VMs is left out, because it needs an administrator: {names}"
            ),
            Self::Nodes => format!("these VMs need a node with the same name in another cluster: {names}"),
            Self::Isos => format!("the inserted ISOs of these VMs are left out: {names}"),
            Self::ExtraSpecs => format!(
                "the extra specs of these VMs are left out, because their flavor has changed: {names}"
            ),
            Self::AcceptedRisks => format!("the accepted risks of these VMs are left out: {names}"),
            Self::WithoutKey => format!("a site file cannot describe these, so they are left out: {names}"),
        }
    }
}

fn listed(names: &[String]) -> String {
    let (shown, more) = names.split_at(names.len().min(NAMES_MAX));
    match more.len() {
        0 => shown.join(", "),
        count => format!("{}, and {count} more", shown.join(", ")),
    }
}
