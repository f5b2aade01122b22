//! Flavors, server groups, USB devices, policies, alert targets and backup repositories.
//!
//! They hold no data of guests and never need a restart, so the planner treats all of them as plain sets of values.

use std::collections::BTreeSet;

use holm_api::site::label;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::format::{self, Section};
use crate::{Record, Site};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigKind {
    Flavor,
    ServerGroup,
    Policy,
    Scheduler,
    AlertPolicy,
    AlertTarget,
    Repository,
    UsbDevice,
}

/// `Debug` hides the values, because they include secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    pub kind: ConfigKind,
    /// By the names and in the units of the API's fields.
    pub values: Map<String, Json>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigStep {
    /// Creates the record, or sets all its values.
    Put(Config),
    /// Deletes the record, or returns a policy to its defaults.
    Remove(Config),
}

/// The fate of a record that its file no longer has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Removal {
    Needed,
    /// The policy already has its defaults.
    Unneeded,
    /// The record stays, with this warning.
    Stays(String),
}

impl ConfigKind {
    const ALL: [Self; 8] = [
        Self::Flavor,
        Self::ServerGroup,
        Self::Policy,
        Self::Scheduler,
        Self::AlertPolicy,
        Self::AlertTarget,
        Self::Repository,
        Self::UsbDevice,
    ];

    pub fn section(self) -> &'static str {
        match self {
            Self::Flavor => "flavors",
            Self::ServerGroup => "server_groups",
            Self::Policy => "policy",
            Self::Scheduler => "scheduler",
            Self::AlertPolicy => "alert_policy",
            Self::AlertTarget => "alert_targets",
            Self::Repository => "backup_repositories",
            Self::UsbDevice => "usb_devices",
        }
    }

    pub fn of_section(section: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.section() == section)
    }

    pub fn is_cluster_wide(self) -> bool {
        self != Self::ServerGroup
    }

    /// Whether every cluster has exactly one record of this kind.
    pub fn is_policy(self) -> bool {
        !self.format().is_list
    }

    /// Whether the cluster keeps its value of the API's field `api` if a file omits it.
    pub fn is_open(self, api: &str) -> bool {
        self.format().fields.iter().any(|field| field.api == api && field.is_open)
    }

    fn format(self) -> &'static Section {
        format::section(self.section()).expect("each kind has a section")
    }
}

impl Config {
    /// Takes the members of a JSON object that are not null.
    pub fn new(kind: ConfigKind, object: Json) -> Self {
        let mut values = if let Json::Object(values) = object { values } else { Map::new() };
        values.retain(|_, value| !value.is_null());
        Self { kind, values }
    }

    /// A policy has the name of its section.
    pub fn name(&self) -> &str {
        self.text("name").unwrap_or(self.kind.section())
    }

    pub fn text(&self, api: &str) -> Option<&str> {
        self.values.get(api)?.as_str()
    }

    /// This record, with the values that `other` has for settings such as `trash` and `weighers.Ram`.
    pub fn with_settings_of(&self, other: &Self, settings: &BTreeSet<String>) -> Self {
        fn set(values: &mut Map<String, Json>, name: &str, value: Option<&Json>) {
            match value {
                Some(value) => values.insert(name.to_owned(), value.clone()),
                None => values.remove(name),
            };
        }
        let mut merged = self.clone();
        for setting in settings {
            if let Some((key, name)) = setting.split_once('.') {
                if let Json::Object(pairs) = merged.values.entry(key).or_insert(Json::Object(Map::new())) {
                    set(pairs, name, other.values.get(key).and_then(|theirs| theirs.get(name)));
                }
            } else if let Some(field) = self.kind.format().fields.iter().find(|it| it.key == setting.as_str())
            {
                set(&mut merged.values, field.api, other.values.get(field.api));
            }
        }
        // A webhook's default format is not a compared setting, and must not remain in a target for email.
        if !merged.values.contains_key("url") {
            merged.values.remove("format");
        }
        merged
    }

    /// Whether a kept local edit keeps all settings. A mixture could send the password of one server to another.
    pub fn is_whole(&self) -> bool {
        self.kind == ConfigKind::AlertTarget
    }

    /// Removes the secrets, and returns the keys with which a file provides them for a new record.
    pub fn take_secrets(&mut self) -> Vec<String> {
        let secrets = self.kind.format().fields.iter().filter(|field| field.is_secret);
        // The cluster does not store a passphrase, but every repository has one.
        let needed =
            secrets.filter(|field| self.values.remove(field.api).is_some() || field.key == "passphrase");
        needed.map(|field| format!("{}_file", field.key)).collect()
    }

    /// `self` is the record of the cluster, in which a policy omits the values that are at their defaults.
    pub fn removal(&self, file: &Site) -> Removal {
        let stays = |why: &str| {
            let record = label(&format!("{}/{}", self.kind.section(), self.name()));
            Removal::Stays(format!("{record} is no longer in the file, and stays {why}"))
        };
        let is_user = |record: &Record| matches!(record, Record::Vm(vm) if vm.request.flavor == self.name());
        let is_assigned_to = |record: &Record| matches!(record, Record::Vm(vm) if vm.request.usb.iter().any(|it| it == self.name()));
        match self.kind {
            ConfigKind::Repository => stays("with its backups. A site file never deletes a repository"),
            ConfigKind::Flavor if file.records.iter().any(|it| is_user(&it.record)) => {
                stays("because a VM of the file names it")
            }
            ConfigKind::UsbDevice if file.records.iter().any(|it| is_assigned_to(&it.record)) => {
                stays("because a VM of the file names it")
            }
            kind if kind.is_policy() && self.values.keys().all(|api| kind.is_open(api)) => Removal::Unneeded,
            _ => Removal::Needed,
        }
    }
}

impl std::fmt::Debug for Config {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}({})", self.kind, self.name())
    }
}
