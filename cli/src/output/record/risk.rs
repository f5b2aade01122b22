//! The output for the risks of VMs.

use holm_api::backups::VOLUME_PREFIX;
use holm_api::risk::{LossKind, LossRisk, RiskStatus, VmRisk};
use holm_api::text::{Now, count};

use super::{Record, field, indented, optional, project};
use crate::in_cell::verbatim;
use crate::output::table;

impl Record for VmRisk {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "STATUS", "NODE LOST", "DISK LOST", "SITE LOST", "DRILL"];
    const SPARE: &'static [&'static str] = &["DISK LOST", "DRILL"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        let of = |loss: LossKind| self.losses.iter().find(|it| it.loss == loss);
        let kind = if self.is_volume { VOLUME_PREFIX } else { "" };
        let mut row = vec![format!("{kind}{}", self.name), self.status.as_str().to_owned()];
        row.extend(LossKind::ALL.map(|loss| of(loss).map_or("unknown", |it| it.summary.as_str()).to_owned()));
        row.push(of(LossKind::Site).and_then(|it| drill(it, now)).unwrap_or_default());
        row
    }

    fn detail(&self, now: Now) -> String {
        let kind = if self.is_volume { "Volume" } else { "VM" };
        let head = [field(kind, &self.name), project(&self.project), field("Status", self.status.as_str())];
        let mut parts = vec![table::fields(&head)];
        parts.extend(self.losses.iter().map(|risk| section(risk, now)));
        parts.extend(stay_off(std::slice::from_ref(self)).map(|line| line + "\n"));
        parts.join("\n")
    }

    fn footer(risks: &[Self]) -> Vec<String> {
        let of_kind = |is_volume: bool, status: RiskStatus, what: &str| {
            let found = risks.iter().filter(|it| (it.is_volume, it.status) == (is_volume, status)).count();
            let kind = if is_volume { "detached volume" } else { "VM" };
            (found > 0)
                .then(|| format!("{} {what}. For details, run `holm risk show NAME`.", count(found, kind)))
        };
        let line = |status, what| of_kind(false, status, what);
        let lines = [
            line(RiskStatus::Lapsed, "with a worse risk than was accepted"),
            line(RiskStatus::AtRisk, "at risk"),
            of_kind(true, RiskStatus::AtRisk, "at risk"),
            line(RiskStatus::Unknown, "in cells, which this list does not assess"),
            stay_off(risks),
        ];
        lines.into_iter().flatten().collect()
    }
}

/// Names the VMs that a crash would leave off.
fn stay_off(risks: &[VmRisk]) -> Option<String> {
    let vms: Vec<_> = risks.iter().filter(|it| it.stays_off_after_crash == Some(true)).collect();
    let target = match vms[..] {
        [] => return None,
        [vm] if vm.project == "default" => vm.name.clone(),
        [vm] => format!("{} --project {}", vm.name, vm.project),
        _ => "NAME".to_owned(),
    };
    let names: Vec<_> = vms.iter().map(|vm| vm.name.as_str()).collect();
    Some(format!(
        "{} would stay off after a crash: {}. Run `holm vm set {target} --restart on-failure`.",
        count(vms.len(), "VM"),
        names.join(", ")
    ))
}

/// None if the result does not depend on a backup.
fn drill(risk: &LossRisk, now: Now) -> Option<String> {
    risk.backup_at.as_ref()?;
    Some(
        risk.drilled_at.as_ref().map_or_else(|| "not proved".to_owned(), |at| format!("{} ago", now.age(at))),
    )
}

fn section(risk: &LossRisk, now: Now) -> String {
    let place = risk.repository.as_ref().map(|name| format!(", in {name}")).unwrap_or_default();
    let status = match risk.status {
        RiskStatus::Lapsed => "lapsed, because the risk has become worse or more data would be lost",
        status => status.as_str(),
    };
    let accepted = risk
        .acceptance
        .as_ref()
        .map(|it| format!("{} ago by {}: {}", now.age(&it.at), it.actor, verbatim(&it.reason)));
    let fields = table::fields(&[
        field("Result", &risk.summary),
        field("Status", status),
        optional("Backup", risk.backup_at.as_ref().map(|at| format!("{} ago{place}", now.age(at)))),
        optional("Drill", drill(risk, now)),
        optional("Accepted", accepted),
        field("Details", risk.reasons.join("\n")),
    ]);
    format!("If the {} is lost:\n{}", risk.loss.as_str(), indented(&fields))
}
