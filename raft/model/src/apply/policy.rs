//! The scheduler's policy and quotas.

use imbl::OrdMap;

use crate::apply::context::{Cx, check_expected, invalid};
use crate::command::{SetQuota, SetSchedulerPolicy};
use crate::records::policy::{
    BUILD_TIMEOUT_S_MAX, FILTERS, MULTIPLIER_MAX, REQUIRED, SchedulerPolicy, WEIGHERS,
};
use crate::rules::quota::VMS;
use crate::values::codes;
use crate::values::id::{ImageId, NodeId};
use crate::values::limits;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::Resources;

impl Cx<'_> {
    pub(super) fn set_scheduler_policy(&mut self, c: &SetSchedulerPolicy) -> Result<Outcome, Reason> {
        check_expected(c.expected, self.state.scheduler.revision)?;
        let policy = c.policy.clone().unwrap_or_default();
        check_policy(&policy)?;
        self.check_isolated(&policy)?;
        self.state.scheduler = SchedulerPolicy { revision: self.revision, ..policy }.into();
        let what = if c.policy.is_some() { "changed" } else { "reset" };
        self.event(Kind::Policy, "scheduler", "scheduler", what, "");
        Ok(Outcome::Nothing)
    }

    /// Images and nodes that are isolated by id must exist, or the policy would silently isolate nothing.
    fn check_isolated(&self, policy: &SchedulerPolicy) -> Result<(), Reason> {
        for item in &policy.isolated_images {
            if item.parse().is_ok_and(|id: ImageId| !self.state.images.contains_key(&id)) {
                return Err(invalid("isolated_images", codes::unknown_image(&item)));
            }
        }
        for item in &policy.isolated_nodes {
            if item.parse().is_ok_and(|id: NodeId| !self.state.nodes.contains_key(&id)) {
                return Err(invalid("isolated_nodes", codes::unknown_node(&item)));
            }
        }
        Ok(())
    }

    pub(super) fn set_quota(&mut self, c: &SetQuota) -> Result<Outcome, Reason> {
        limits::name("project", &c.project)?;
        self.check_project(&c.project)?;
        limits::count("limits", c.limits.len())?;
        for class in c.limits.keys() {
            if class.name() != VMS {
                limits::resource_class("limits", class)?;
            }
        }
        let mut limits = self.state.quotas.get(&c.project).cloned().unwrap_or_default();
        crate::apply::aggregate::change(&mut limits.0, &c.limits);
        limits::count("limits", limits.0.len())?;
        if limits.0.is_empty() {
            self.state.quotas.remove(&c.project);
        } else {
            self.state.quotas.insert(c.project.clone(), limits);
        }
        self.event(Kind::Quota, &c.project, &c.project, "changed", "");
        Ok(Outcome::Nothing)
    }

    /// Checks that the actor's project may hold `more` beside what it uses, and what cells may still use without asking.
    pub(super) fn check_quota(&self, more: &Resources) -> Result<(), Reason> {
        self.check_quota_of(&self.actor.project, more)
    }

    /// As [`Self::check_quota`], for the project of an existing record.
    pub(super) fn check_quota_of(&self, project: &str, more: &Resources) -> Result<(), Reason> {
        let project = &project.to_owned();
        let Some(limits) = self.state.quotas.get(project) else { return Ok(()) };
        let usage = self.state.usage.get(project);
        for (class, wanted) in &more.0 {
            let used = usage.map_or(0, |usage| usage.get(class));
            let used = used.saturating_add(self.reserved_quota(project, class));
            let Some(limit) = limits.0.get(class).copied() else { continue };
            if used.saturating_add(*wanted) > limit {
                let (project, class) = (project.clone(), class.to_string());
                return Err(Reason::Quota { project, class, wanted: *wanted, used, limit });
            }
            let lent = self.state.cells.lent_and_unused(project, class);
            if used.saturating_add(*wanted).saturating_add(lent) > limit {
                let message = codes::quota_is_lent(&limit, &class, &project, &used, &lent, &wanted);
                return Err(Reason::Limit { message });
            }
        }
        Ok(())
    }

    /// In a cell: checks that `more` is within the share of the top's quota that was lent to this cluster.
    pub(super) fn check_lent(&self, more: &Resources) -> Result<(), Reason> {
        self.check_lent_to(&self.actor.project, more)
    }

    /// As [`Self::check_lent`], for the project of an existing record.
    pub(super) fn check_lent_to(&self, project: &str, more: &Resources) -> Result<(), Reason> {
        let Some(top) = &self.state.top else { return Ok(()) };
        let Some(lent) = top.common.lent.get(project) else { return Ok(()) };
        for (class, wanted) in &more.0 {
            let Some(lent) = lent.0.get(class).copied() else { continue };
            let of = |usage: Option<&Resources>| usage.map_or(0, |usage| usage.get(class));
            let handed_over = of(self.state.usage_from_top.get(project));
            let used = of(self.state.usage.get(project)).saturating_sub(handed_over);
            if used.saturating_add(*wanted) > lent {
                let (name, cell) = (&top.name, &top.cell);
                let message = codes::loan_exhausted(&project, &lent, &class, &used, &name, &cell);
                return Err(Reason::Limit { message });
            }
        }
        Ok(())
    }

    pub(super) fn use_quota(&mut self, project: &str, more: &Resources) {
        add(&mut self.state.usage, project, more);
    }

    pub(super) fn free_quota(&mut self, project: &str, less: &Resources) {
        subtract(&mut self.state.usage, project, less);
    }
}

type Usage = OrdMap<String, Resources>;

pub(super) fn add(usage: &mut Usage, project: &str, more: &Resources) {
    let mut of_project = usage.get(project).cloned().unwrap_or_default();
    of_project.add(more);
    usage.insert(project.to_owned(), of_project);
}

pub(super) fn subtract(usage: &mut Usage, project: &str, less: &Resources) {
    let mut of_project = usage.get(project).cloned().unwrap_or_default();
    of_project.sub(less);
    if of_project.0.is_empty() {
        usage.remove(project);
    } else {
        usage.insert(project.to_owned(), of_project);
    }
}

fn check_policy(policy: &SchedulerPolicy) -> Result<(), Reason> {
    let mut seen = std::collections::BTreeSet::new();
    for name in &policy.filters {
        if !FILTERS.iter().any(|(known, _)| known == name) {
            let known: Vec<_> = FILTERS.iter().map(|(name, _)| *name).collect();
            return Err(invalid("filters", codes::unknown_filter(&name, &known)));
        }
        if !seen.insert(name) {
            return Err(invalid("filters", codes::filter_twice(&name)));
        }
    }
    if let Some(missing) = REQUIRED.iter().find(|name| !policy.filters.iter().any(|filter| filter == *name)) {
        return Err(invalid("filters", codes::filter_required(&missing)));
    }
    for (name, multiplier) in &policy.weighers {
        if !WEIGHERS.iter().any(|(known, _)| known == name) {
            let known: Vec<_> = WEIGHERS.iter().map(|(name, _)| *name).collect();
            return Err(invalid("weighers", codes::unknown_weigher(&name, &known)));
        }
        if multiplier.unsigned_abs() > MULTIPLIER_MAX.unsigned_abs() {
            let most = MULTIPLIER_MAX / 1000;
            return Err(invalid("weighers", codes::multiplier_too_large(&name, &most)));
        }
    }
    for (field, list) in
        [("isolated_images", &policy.isolated_images), ("isolated_nodes", &policy.isolated_nodes)]
    {
        limits::count(field, list.len())?;
        list.iter().try_for_each(|name| limits::text(field, name, limits::KEY_BYTES_MAX))?;
    }
    let most = policy.build_timeout_s;
    if !(1..=BUILD_TIMEOUT_S_MAX).contains(&most) {
        let message = codes::build_timeout(&most, &BUILD_TIMEOUT_S_MAX);
        return Err(invalid("build_timeout_s", message));
    }
    if policy.reserve_after_s > most {
        let message = codes::reserve_after_timeout(&policy.reserve_after_s, &most);
        return Err(invalid("reserve_after_s", message));
    }
    for (field, number) in [
        ("max_instances_per_host", policy.max_instances_per_host),
        ("max_io_ops_per_host", policy.max_io_ops_per_host),
    ] {
        if number == 0 {
            return Err(invalid(field, codes::not_positive()));
        }
    }
    Ok(())
}
