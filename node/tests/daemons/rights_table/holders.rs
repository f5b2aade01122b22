//! All combinations of a role, a project limit and a cell limit.

use serde_json::{Value, json};

/// The project of the VMs.
pub const PROJECT: &str = "default";
pub const OTHER_PROJECT: &str = "depot";
/// The value of the cell's label `region`.
pub const REGION: &str = "north";
pub const OTHER_REGION: &str = "south";
/// Each role includes those before it.
const ROLES: [&str; 4] = ["reader", "support", "operator", "administrator"];

/// The rights of one token.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Holder {
    pub role: &'static str,
    pub project: Option<&'static str>,
    pub region: Option<&'static str>,
}

impl Holder {
    pub const UNLIMITED: Self = Self { role: "administrator", project: None, region: None };

    /// Ends with [`Self::UNLIMITED`]. An administrator cannot be limited to a project.
    pub fn all() -> Vec<Self> {
        let mut all = Vec::new();
        for role in ROLES {
            for project in [Some(PROJECT), Some(OTHER_PROJECT), None] {
                all.extend([Some(REGION), Some(OTHER_REGION), None].map(|region| Self {
                    role,
                    project,
                    region,
                }));
            }
        }
        all.retain(|it| it.role != "administrator" || it.project.is_none());
        all
    }

    pub fn name(self) -> String {
        format!("{}-{}-{}", self.role, self.project.unwrap_or("all"), self.region.unwrap_or("all"))
    }

    /// The fields for the request that creates a token or maps a group.
    pub fn grant(self) -> Value {
        let cells = self.region.iter().map(|it| json!({"key": "region", "operator": "In", "values": [it]}));
        json!({"role": self.role, "project": self.project, "cells": cells.collect::<Vec<_>>()})
    }

    pub fn token(self, name: &str) -> Value {
        let mut token = self.grant();
        token["name"] = json!(name);
        token
    }

    pub fn has_role(self, least: &str) -> bool {
        let rank = |role: &str| ROLES.iter().position(|it| *it == role).expect("a known role");
        rank(self.role) >= rank(least)
    }

    pub fn has_project(self) -> bool {
        self.project != Some(OTHER_PROJECT)
    }

    pub fn has_cell(self) -> bool {
        self.region != Some(OTHER_REGION)
    }

    /// Whether the cell must have a copy of the token. `is_old` means that it runs 0.5.0.
    pub fn is_copied(self, is_old: bool) -> bool {
        if is_old { self.region.is_none() && self.role != "support" } else { self.has_cell() }
    }
}
