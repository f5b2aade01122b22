//! Records that a top writes for all its cells: how a cell copies them, and the shares of quotas that cells have.

use std::collections::{BTreeMap, BTreeSet};

use imbl::OrdMap;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::command::{CopyCommon, LendQuota};
use crate::records::access::{AccessToken, is_same_name};
use crate::records::cell::{AsOf, Common, Loan, Top};
use crate::records::flavor::Flavor;
use crate::records::guest::Keypair;
use crate::records::project::Project;
use crate::rules::quota::VMS;
use crate::state::replicated::State;
use crate::state::table::Table;
use crate::values::codes;
use crate::values::id::{ClusterId, FlavorId, Revision};
use crate::values::limits;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::resources::Resources;

/// The tables that cells copy, as they were: to notice that an entry changed one.
pub(super) struct Tables {
    projects: OrdMap<String, Project>,
    flavors: Table<FlavorId, Flavor>,
    keypairs: Table<(String, String), Keypair>,
    access_tokens: OrdMap<String, AccessToken>,
    quotas: OrdMap<String, Resources>,
    withdrawals: OrdMap<(String, String), Revision>,
}

impl Tables {
    /// None in a cluster without cells, where nobody copies them.
    pub fn of(state: &State) -> Option<Self> {
        (!state.cells.cells.is_empty()).then(|| Self {
            projects: state.projects.clone(),
            flavors: state.flavors.clone(),
            keypairs: state.keypairs.clone(),
            access_tokens: state.access.access_tokens.clone(),
            quotas: state.quotas.clone(),
            withdrawals: state.cells.withdrawals.clone(),
        })
    }

    pub fn are_those_of(&self, state: &State) -> bool {
        self.projects.ptr_eq(&state.projects)
            && self.flavors.ptr_eq(&state.flavors)
            && self.keypairs.ptr_eq(&state.keypairs)
            && self.access_tokens.ptr_eq(&state.access.access_tokens)
            && self.quotas.ptr_eq(&state.quotas)
            && self.withdrawals == state.cells.withdrawals
    }
}

impl Cx<'_> {
    /// What the top writes for its cells is changed there: refuses another change of `what` here.
    pub(super) fn check_own(
        &self,
        what: &Message,
        is_common: impl FnOnce(&Common) -> bool,
    ) -> Result<(), Reason> {
        match &self.state.top {
            Some(top) if is_common(&top.common) => Err(wrong_state(codes::managed_by_top(&what, &top.name))),
            _ => Ok(()),
        }
    }

    pub(super) fn copy_common(&mut self, c: &CopyCommon) -> Result<Outcome, Reason> {
        let top = self.state.top.clone().filter(|top| top.id == c.top);
        let top = top.ok_or_else(|| wrong_state(codes::not_a_cell_of_sender()))?;
        let before = &top.common;
        if c.as_of <= before.as_of {
            return Ok(Outcome::Nothing);
        }
        let common = Common {
            as_of: c.as_of,
            projects: self.copy_projects(&before.projects, &c.projects),
            flavors: self.copy_flavors(&before.flavors, &c.flavors),
            keypairs: self.copy_keypairs(&before.keypairs, &c.keypairs),
            access_tokens: self.copy_access_tokens(&before.access_tokens, &c.access_tokens),
            lent: c.lent.clone(),
            withdrawals: self.copy_withdrawals(&before.withdrawals, &c.withdrawals),
        };
        let counts = codes::records_copied(
            &common.projects.len(),
            &common.flavors.len(),
            &common.keypairs.len(),
            &common.access_tokens.len(),
        );
        self.event(Kind::Cell, top.id, &top.name, "copied", counts);
        self.delete_orphaned_credentials();
        self.state.top = Some(Top { common: common.into(), ..top });
        Ok(Outcome::Nothing)
    }

    /// A project of the same name is the same project. One that still has something here stays, as a project of this cluster.
    fn copy_projects(&mut self, before: &BTreeSet<String>, written: &[Project]) -> BTreeSet<String> {
        let names: BTreeSet<String> = written.iter().map(|project| project.name.clone()).collect();
        for project in written {
            let id = self.state.projects.get(&project.name).map_or(project.id, |here| here.id);
            let copy = Project { id, revision: self.revision, ..project.clone() };
            self.state.projects.insert(project.name.clone(), copy);
        }
        for gone in before.difference(&names) {
            if self.users_of_project(gone).is_empty() {
                self.state.projects.remove(gone);
                self.remove_operations_of(gone);
            }
        }
        names
    }

    fn copy_flavors(&mut self, before: &BTreeSet<String>, written: &[Flavor]) -> BTreeSet<String> {
        let here: BTreeMap<String, FlavorId> =
            self.state.flavors.values().map(|flavor| (flavor.name.clone(), flavor.id)).collect();
        let mut copied = BTreeSet::new();
        for flavor in written {
            let same = here.get(&flavor.name).and_then(|id| self.state.flavors.get(id));
            let is_equal = |same: &Flavor| same.size == flavor.size && same.extra_specs == flavor.extra_specs;
            if before.contains(&flavor.name) || same.is_none_or(is_equal) {
                copied.insert(flavor.name.clone());
                if same.is_some_and(|same| same.id == flavor.id && is_equal(same)) {
                    continue;
                }
                if let Some(id) = here.get(&flavor.name) {
                    self.state.remove_flavor(*id);
                }
                self.state.put_flavor(Flavor { revision: self.revision, ..flavor.clone() });
            }
        }
        for id in before.difference(&copied).filter_map(|gone| here.get(gone)) {
            self.state.remove_flavor(*id);
        }
        copied
    }

    fn copy_keypairs(
        &mut self,
        before: &BTreeSet<(String, String)>,
        written: &[Keypair],
    ) -> BTreeSet<(String, String)> {
        let mut copied = BTreeSet::new();
        for keypair in written {
            let key = (keypair.project.clone(), keypair.name.clone());
            let same = self.state.keypairs.get(&key);
            let is_equal = |same: &Keypair| same.public_key == keypair.public_key;
            if before.contains(&key) || same.is_none_or(is_equal) {
                if !same.is_some_and(is_equal) {
                    let copy = Keypair { revision: self.revision, ..keypair.clone() };
                    self.state.keypairs.insert(key.clone(), copy);
                }
                copied.insert(key);
            }
        }
        before.difference(&copied).for_each(|gone| drop(self.state.keypairs.remove(gone)));
        copied
    }

    fn copy_access_tokens(
        &mut self,
        before: &BTreeMap<String, crate::values::secret::Digest>,
        written: &[AccessToken],
    ) -> BTreeMap<String, crate::values::secret::Digest> {
        let mut copied = BTreeMap::new();
        let removed: Vec<_> =
            self.state.access.people.values().filter(|it| it.removed_at.is_some()).collect();
        let tokens = &mut self.state.access.access_tokens;
        for token in written {
            let same = tokens.get(&token.name);
            let known = before.get(&token.name);
            if known.is_none() && same.is_some_and(|same| same.secret != token.secret) {
                continue;
            }
            copied.insert(token.name.clone(), token.secret);
            if removed.iter().any(|person| is_same_name(&person.name, &token.name)) {
                continue;
            }
            // It was deleted here, and perhaps replaced.
            if known == Some(&token.secret) && same.is_none_or(|same| same.secret != token.secret) {
                continue;
            }
            tokens.insert(token.name.clone(), AccessToken { revision: self.revision, ..token.clone() });
        }
        for (gone, secret) in before.iter().filter(|(name, _)| !copied.contains_key(*name)) {
            if tokens.get(gone).is_some_and(|token| token.secret == *secret) {
                tokens.remove(gone);
            }
        }
        copied
    }

    pub(super) fn lend_quota(&mut self, c: &LendQuota) -> Result<Outcome, Reason> {
        let cell = self.state.cells.cells.get(&c.cell).ok_or_else(|| not_found(Kind::Cell, c.cell))?;
        let cell = cell.name.clone();
        self.check_project(&c.project)?;
        let limits = self.state.quotas.get(&c.project).cloned().unwrap_or_default();
        let key = (c.project.clone(), c.cell);
        let before = self.state.cells.loans.get(&key).cloned().unwrap_or_default();
        let mut loan = Loan { revision: self.revision, ..before.clone() };
        for (class, amount) in &c.amounts {
            if class.name() != VMS {
                limits::resource_class("amounts", class)?;
            }
            let amount = amount.unwrap_or(0);
            if amount > 0 && !limits.0.contains_key(class) {
                let message = codes::loan_without_quota(&c.project, &class);
                return Err(invalid("amounts", message));
            }
            match amount {
                0 => loan.amount.0.remove(class),
                _ => loan.amount.0.insert(class.clone(), amount),
            };
            // The cell may hold to the greater one of both until it has confirmed the new one.
            if amount > loan.in_force.get(class) {
                loan.in_force.0.insert(class.clone(), amount);
            }
        }
        self.put_loan(key.clone(), loan);
        for (class, limit) in &limits.0 {
            let used = self.state.usage.get(&c.project).map_or(0, |usage| usage.get(class));
            let used = used.saturating_add(self.reserved_quota(&c.project, class));
            let lent = self.state.cells.lent_and_unused(&c.project, class);
            let is_more =
                c.amounts.get(class).is_some_and(|more| more.unwrap_or(0) > before.amount.get(class));
            if is_more && used.saturating_add(lent) > *limit {
                self.put_loan(key, before);
                let message = codes::loan_exceeds_quota(&c.project, &limit, &class, &used, &lent);
                return Err(invalid("amounts", message));
            }
        }
        self.state.cells.common_changed = self.revision;
        self.event(Kind::Quota, &c.project, &c.project, "lent", codes::to_cell(&cell));
        Ok(Outcome::Nothing)
    }

    fn put_loan(&mut self, key: (String, ClusterId), loan: Loan) {
        if loan.amount.0.is_empty() && loan.in_force.0.is_empty() {
            self.state.cells.loans.remove(&key);
        } else {
            self.state.cells.loans.insert(key, loan);
        }
    }

    /// The cell holds to what was written here at `as_of`. Lowered shares of quotas are free again.
    pub(super) fn confirm_common(&mut self, cell: ClusterId, as_of: AsOf) {
        if as_of.generation != self.state.generation() {
            return;
        }
        let of_cell = self.state.cells.loans.iter().filter(|((_, of), _)| *of == cell);
        let confirmed: Vec<_> = of_cell
            .filter(|(_, loan)| loan.revision <= as_of.revision && loan.in_force != loan.amount)
            .map(|(key, loan)| (key.clone(), loan.clone()))
            .collect();
        for (key, loan) in confirmed {
            self.put_loan(key, Loan { in_force: loan.amount.clone(), ..loan });
        }
    }

    /// Forgets the shares of quotas that a removed cell had.
    pub(super) fn end_loans(&mut self, cell: ClusterId) {
        let of_cell = self.state.cells.loans.keys().filter(|(_, of)| *of == cell);
        let ended: Vec<_> = of_cell.cloned().collect();
        ended.iter().for_each(|key| drop(self.state.cells.loans.remove(key)));
    }
}
