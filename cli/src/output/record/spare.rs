//! The output for spare machines and their adoption.

use holm_api::cell_adoption::CellAdoption;
use holm_api::spare::{Adoption, Spare};
use serde::{Deserialize, Serialize};

use super::{Record, field, optional};
use crate::output::table;
use crate::output::text::{self, Now};

impl Record for Spare {
    const COLUMNS: &'static [&'static str] =
        &["ID", "HOST", "ADDRESS", "RELEASE", "MEMORY", "STATUS", "MESSAGE"];

    fn name(&self) -> String {
        self.id.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        let memory = text::bytes(self.memory_mib.saturating_mul(1 << 20));
        let texts = [
            &self.id,
            &self.host_name,
            &self.address,
            &self.release,
            &memory,
            self.state.as_str(),
            &self.message,
        ];
        texts.map(str::to_owned).to_vec()
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }

    fn footer(spares: &[Self]) -> Vec<String> {
        let advice =
            "To adopt one, read the code from its label, and run `holm node adopt CODE --replace NODE`.";
        Vec::from_iter(spares.first().map(|_| advice.to_owned()))
    }
}

impl Record for Adoption {
    const COLUMNS: &'static [&'static str] = &["NODE", "SPARE", "RELEASE"];

    fn name(&self) -> String {
        self.node.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.spare.id.clone(), self.release.clone()]
    }

    fn detail(&self, _: Now) -> String {
        let lines = |texts: &[String]| (!texts.is_empty()).then(|| texts.join("\n"));
        let lost = Vec::from_iter(self.lost_vms.iter().map(|vm| format!("{}: {}", vm.name, vm.advice)));
        table::fields(&[
            field("Node", &self.node),
            field("Spare", format!("{} ({} at {})", self.spare.id, self.spare.host_name, self.spare.address)),
            field("Release", &self.release),
            field("Storage", &self.storage),
            optional("Settings", lines(&self.settings)),
            optional("Not carried over", lines(&self.left_out)),
            optional("Copies to rebuild", (!self.copies.is_empty()).then(|| self.copies.join(", "))),
            optional("VMs without disks", lines(&lost)),
        ])
    }
}

/// A machine that has dialled a top.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub struct CellSpare(Spare);

impl Record for CellSpare {
    const COLUMNS: &'static [&'static str] = Spare::COLUMNS;

    fn name(&self) -> String {
        self.0.name()
    }

    fn row(&self, now: Now) -> Vec<String> {
        self.0.row(now)
    }

    fn detail(&self, now: Now) -> String {
        self.0.detail(now)
    }

    fn footer(spares: &[Self]) -> Vec<String> {
        let advice = "Any machine can appear here. Take the code only from the machine or its label, and run `holm cell adopt CODE --name NAME`.";
        Vec::from_iter(spares.first().map(|_| advice.to_owned()))
    }
}

impl Record for CellAdoption {
    const COLUMNS: &'static [&'static str] = &["CELL", "NODE", "RELEASE"];

    fn name(&self) -> String {
        self.cell.clone()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.plan.node.clone(), self.plan.release.clone()]
    }

    fn detail(&self, now: Now) -> String {
        let (plan, restore) = (&self.plan, self.plan.restore.as_ref());
        let vms =
            Vec::from_iter(restore.into_iter().flat_map(|it| &it.vms).map(|(name, saved)| match saved {
                Some(at) => format!("{name}: its changes since {} ({} ago)", at.0, now.age(at)),
                None => format!("{name}: ALL DATA, because this repository has no backup of it"),
            }));
        table::fields(&[
            field("Cell", &self.cell),
            field("Node", format!("{} at {}", plan.node, plan.address)),
            field("Release", &plan.release),
            field("Storage", &plan.storage),
            optional("Repository", restore.map(|it| it.location.clone())),
            optional(
                "Cluster state",
                restore.map(|it| format!("{} ({} ago)", it.taken_at.0, now.age(&it.taken_at))),
            ),
            optional("Download", restore.map(|it| format!("up to {}", text::bytes(it.download_bytes)))),
            optional("Lost", (!vms.is_empty()).then(|| vms.join("\n"))),
        ])
    }
}
