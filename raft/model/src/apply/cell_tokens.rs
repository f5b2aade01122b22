//! The copies of a top's access tokens when a cell changes or leaves.

use crate::apply::context::Cx;
use crate::records::access::Creator;
use crate::records::cell::{Common, Top};
use crate::state::replicated::State;
use crate::values::id::ClusterId;
use crate::values::reply::Kind;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Changes the labels or the version of `cell`. If it then needs other tokens or withdrawals, the shared records are sent again.
    /// Tokens from before version 9 depend on neither.
    pub(super) fn change_cell(&mut self, cell: ClusterId, change: impl FnOnce(&mut State)) {
        let copies = |state: &State| {
            (
                Vec::from_iter(state.tokens_for_cell(cell).map(|it| it.secret)),
                state.withdrawals_for_cell(cell).count(),
            )
        };
        let before = copies(self.state);
        change(self.state);
        if copies(self.state) != before {
            self.state.cells.common_changed = self.revision;
        }
    }

    /// A cell that leaves or was removed has deleted its copies by now. One that its top has forgotten needs them to join again.
    /// Their creator shows where they came from.
    pub(super) fn keep_tokens_of(&mut self, top: &Top) {
        if !self.supports(Feature::People) {
            return;
        }
        let mut keeps_any = false;
        for (name, secret) in &top.common.access_tokens {
            if let Some(token) =
                self.state.access.access_tokens.get_mut(name).filter(|it| it.secret == *secret)
            {
                (token.creator, token.revision) = (Some(Box::new(Creator::top(top))), self.revision);
                keeps_any = true;
            }
        }
        if keeps_any {
            self.event(Kind::Cell, top.id, &top.name, "tokens-kept", codes::top_tokens_kept(&top.cell));
        }
    }

    /// The tokens that were kept on leaving `top` become copies again, so that deletions on the top reach them.
    pub(super) fn kept_copies(&self, top: &Top) -> Common {
        let origin = Creator::top(top).token;
        let tokens = self.state.access.access_tokens.values();
        let kept = tokens.filter(|it| it.creator.as_ref().is_some_and(|creator| creator.token == origin));
        Common { access_tokens: kept.map(|it| (it.name.clone(), it.secret)).collect(), ..Common::default() }
    }

    /// On the top, before `cell` is removed.
    pub(super) fn withdraw_tokens(&mut self, cell: ClusterId, name: &str) {
        if self.supports(Feature::RemovedCells) {
            let removed = &mut self.state.access.removed_cells;
            removed.push(cell);
            removed.drain(..removed.len().saturating_sub(limits::CELLS_MAX));
        }
        let is_dropped = self.supports(Feature::RemovedCells) && self.state.cell_drops_tokens(cell);
        if self.supports(Feature::People) && !is_dropped && self.state.tokens_for_cell(cell).next().is_some()
        {
            self.event(Kind::Cell, cell, name, "tokens-kept", codes::top_tokens_kept(&name));
        }
    }
}
