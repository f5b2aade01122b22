//! Narrows a person with several grants to one role and one project, for one request.
//!
//! Each cell that the narrowed caller covers is in a grant with at least that role and that project. A handler therefore never
//! combines the role of one grant with the project or the cells of another.

use std::collections::BTreeSet;

use holm_model::access::{AccessRole, Grant};
use holm_model::{ClusterId, State};

use super::Caller;

impl Caller {
    /// All grants of the caller, beginning with the one for programs that can show only one.
    pub fn held(&self) -> Vec<Grant> {
        if self.grants.is_empty() { vec![self.grant()] } else { self.grants.to_vec() }
    }

    /// Each role and project that a request about `project` can have.
    pub fn choices(&self, project: &str) -> Vec<Self> {
        let roles: BTreeSet<_> = self.grants.iter().map(|it| it.role).collect();
        let levels = roles.into_iter().flat_map(|role| [(role, Some(project)), (role, None)]);
        levels.filter_map(|(role, project)| self.with_level(role, project)).collect()
    }

    /// The caller with its highest role in `cell`, which is none for this cluster itself. The project stays.
    #[must_use]
    pub fn within(&self, state: &State, cell: Option<ClusterId>) -> Self {
        let covers = |grant: &Grant| cell.map_or(grant.cells.is_empty(), |cell| grant.covers(state, cell));
        let fitting = self.grants.iter().filter(|it| covers(it) && has_project(it, self.project.as_deref()));
        let role = fitting.map(|it| it.role).max().filter(|role| *role > self.role);
        // Only a grant for all projects can have the role of an administrator.
        let level =
            |role| self.with_level(role, self.project.as_deref()).or_else(|| self.with_level(role, None));
        role.and_then(level).unwrap_or_else(|| self.clone())
    }

    /// None if no grant has exactly this project, with at least this role.
    fn with_level(&self, role: AccessRole, project: Option<&str>) -> Option<Self> {
        let mut fitting: Vec<_> =
            self.grants.iter().filter(|it| it.role >= role && has_project(it, project)).collect();
        fitting.iter().find(|it| it.project.as_deref() == project)?;
        fitting.sort_by_key(|it| it.cells.len());
        let mut limits = fitting.into_iter().map(|it| it.cells.clone());
        let cells = limits.next()?;
        let other_cells = if cells.is_empty() { Vec::new() } else { limits.collect() };
        Some(Self { role, project: project.map(str::to_owned), cells, other_cells, ..self.clone() })
    }
}

fn has_project(grant: &Grant, project: Option<&str>) -> bool {
    grant.project.is_none() || grant.project.as_deref() == project
}

#[cfg(test)]
mod tests {
    use AccessRole::{Administrator, Operator, Reader};

    use super::*;
    use crate::placement::convert::to_requirement;

    fn grant(role: AccessRole, project: Option<&str>, cells: &str) -> Grant {
        let cells = cells.split_whitespace().map(|it| to_requirement(&it.parse().unwrap())).collect();
        Grant { role, project: project.map(str::to_owned), cells }
    }

    #[test]
    fn no_choice_mixes_two_grants() {
        let held = [
            grant(Administrator, None, "region=north"),
            grant(Operator, Some("shop"), "tier=gold"),
            grant(Operator, Some("depot"), ""),
            grant(Reader, None, ""),
        ];
        let caller = Caller { grants: held.to_vec().into(), ..Caller::root() };
        for project in ["shop", "depot", "default"] {
            let choices = caller.choices(project);
            for choice in &choices {
                for cells in choice.other_cells.iter().chain([&choice.cells]) {
                    let used = Grant { cells: cells.clone(), ..choice.grant() };
                    assert!(held.iter().any(|it| it.includes(&used)), "{used:?}");
                }
            }
            for own in held.iter().filter(|it| has_project(it, Some(project))) {
                let offers = |it: &Caller| {
                    let mut limits = it.other_cells.iter().chain([&it.cells]);
                    limits.any(|cells| Grant { cells: cells.clone(), ..it.grant() }.includes(own))
                };
                assert!(choices.iter().any(offers), "{own:?} is lost in {project}");
            }
        }
    }
}
