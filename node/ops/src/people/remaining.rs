//! The access that remains after a person was removed or a token was deleted. Each warning names the next command.

use std::time::Duration;

use futures::future::join_all;
use holm_model::access::{AccessRole, AccessToken, Person, is_same_name};
use holm_model::cell::Cell;
use holm_model::{State, limits};
use holm_node_base::app::App;

use crate::access_tokens::cells;
use crate::{Caller, timestamp};

/// How long a cell has to confirm the deletion, before its tokens are listed.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(1_500);
const ACCESS_TOKENS: &str = "access";

/// The warnings about `name`, within the limits of `caller`. `before` and `state` surround the change.
pub async fn warnings(app: &App, caller: &Caller, name: &str, before: &State, state: &State) -> Vec<String> {
    let deleted = before.access.access_tokens.get(name);
    if deleted.is_some_and(|it| it.delegation.is_some()) {
        return Vec::new();
    }
    let search = Search { app, caller, state, name, deleted, person: state.access.person_named(name) };
    let (covered, hidden): (Vec<&Cell>, Vec<&Cell>) =
        state.cells.cells.values().partition(|it| caller.covers(state, Some(it.id)));
    let in_cells = join_all(covered.iter().map(|cell| search.in_cell(cell)));
    let (in_cells, in_hidden) = tokio::join!(in_cells, search.in_hidden(&hidden, before));
    [search.accounts(), search.here(), in_cells.concat(), Vec::from_iter(in_hidden)].concat()
}

struct Search<'a> {
    app: &'a App,
    caller: &'a Caller,
    state: &'a State,
    name: &'a str,
    deleted: Option<&'a AccessToken>,
    person: Option<&'a Person>,
}

/// A valid access token or join token, here or in a cell.
struct Token {
    /// The word before `token` in its commands.
    noun: &'static str,
    name: String,
    creator: Option<String>,
}

impl Token {
    fn for_joining(for_cells: bool, uses_left: u32, name: String, creator: Option<String>) -> Option<Self> {
        // Even a used token can replace the secret of a cell.
        (for_cells || uses_left > 0).then_some(Self {
            noun: if for_cells { "cell" } else { "node" },
            name,
            creator,
        })
    }
}

impl Search<'_> {
    fn is_theirs(&self, name: &str) -> bool {
        is_same_name(self.name, name) || self.person.is_some_and(|it| it.is_known_as(name))
    }

    /// Accounts at the provider, and the rights that the top gives.
    fn accounts(&self) -> Vec<String> {
        let access = &self.state.access;
        let people = access.people.values().filter(|it| {
            let is_theirs = it.email.iter().chain([&it.name]).any(|name| self.is_theirs(name));
            is_theirs && it.removed_at.is_none() && access.sso.is_some() && self.caller.cells.is_empty()
        });
        let people = people.map(|Person { name, .. }| {
            format!(
                "the person {name} has the same name or address, and can still sign in through the provider. \
                 To end that, run `holm access person remove {name}`"
            )
        });
        let name = self.name;
        let top =
            self.state.top.iter().filter(|top| top.common.access_tokens.contains_key(name)).map(|top| {
                format!(
                    "the token {name} of the top {} still reaches this cell through the top. \
                 To end that, delete it there too",
                    top.name
                )
            });
        people.chain(top).collect()
    }

    fn here(&self) -> Vec<String> {
        let (access, now, grant) = (&self.state.access, self.app.raft.now(), self.caller.grant());
        let tokens = access.access_tokens.values().filter(|it| {
            let is_own = it.delegation.is_none() && self.state.top_of(it).is_none();
            is_own && !it.has_expired(now) && grant.includes(&it.grant())
        });
        let tokens = tokens.map(|it| Token {
            noun: ACCESS_TOKENS,
            name: it.name.clone(),
            creator: it.creator.as_ref().map(|it| it.name.clone()),
        });
        let joining = access.join_tokens.values().filter(|it| it.expires_at > now && grant.cells.is_empty());
        let joining = joining.filter_map(|it| {
            let creator = it.creator.as_ref().map(|it| it.name.clone());
            Token::for_joining(it.for_cells, it.uses_left, it.id.to_string(), creator)
        });
        self.describe("this cluster", "holm", &tokens.chain(joining).collect::<Vec<_>>())
    }

    async fn in_cell(&self, cell: &Cell) -> Vec<String> {
        let (place, holm) = (format!("cell {}", cell.name), format!("holm --in-cell {}", cell.name));
        let is_confirmed = self.confirms(cell).await;
        let tokens = self.tokens_in(cell).await;
        let mut warnings = self.describe(&place, &holm, tokens.as_deref().unwrap_or_default());
        if self.state.is_ignored_by(cell) {
            warnings.push(format!(
                "{place} has seen a later recovery of this top and ignores its tokens, so {} may still have access \
                 there. Run `holm cell leave` in that cell, join it again, and check `{holm} access token list`",
                self.name
            ));
            return warnings;
        }
        let why = match (cell.up, tokens.is_some(), is_confirmed) {
            (false, ..) => "is away",
            (_, false, _) => "did not respond",
            (_, _, false) => "has not confirmed the change",
            (true, true, true) => return warnings,
        };
        warnings.push(format!(
            "{place} {why}, so {} may still have access there. The cell deletes its copies of deleted tokens when it \
             reaches the top, but keeps its own tokens. Check them later with `{holm} access token list`",
            self.name
        ));
        warnings
    }

    /// A cell that missed a change of its labels still has the tokens for the former ones. The caller may not learn its name.
    async fn in_hidden(&self, cells: &[&Cell], before: &State) -> Option<String> {
        let behind = cells.iter().filter(|cell| cell.common != before.common_as_of());
        join_all(behind.map(|cell| self.confirms(cell))).await.contains(&false).then(|| {
            format!(
                "a cell outside your limit has not confirmed the latest changes. If its labels matched earlier, {} may \
                 still have access there until it reaches the top. Ask an administrator of all cells to check \
                 `holm cell list`",
                self.name
            )
        })
    }

    /// Waits until the cell has copied the top's present tokens.
    async fn confirms(&self, cell: &Cell) -> bool {
        let (mut states, wanted) = (self.app.raft.watch(), self.state.common_as_of());
        let copied = states.wait_for(|it| {
            // A cell that is ahead of a restored top has the tokens of a lost state.
            let present = wanted..=it.state.common_as_of();
            it.state.cells.cells.get(&cell.id).is_some_and(|cell| present.contains(&cell.common))
        });
        cell.up && self.app.links.within(cell.id, CONFIRM_TIMEOUT, copied).await.is_ok_and(|it| it.is_ok())
    }

    /// The cell's valid tokens, except copies of present ones. Names are checked, because they become part of commands.
    async fn tokens_in(&self, cell: &Cell) -> Option<Vec<Token>> {
        let (tokens, joining) = tokio::join!(
            cells::list::<holm_api::AccessToken>(self.app, cell, "access-tokens"),
            cells::list::<holm_api::JoinToken>(self.app, cell, "join-tokens"),
        );
        let tokens = tokens.filter(|all| {
            all.iter().all(|it| it.owner.is_some() || limits::token_name("name", &it.name).is_ok())
        })?;
        let now = timestamp(self.app.raft.now());
        let tokens = tokens.into_iter().filter(|it| {
            let original = self.state.access.access_tokens.get(&it.name);
            let is_copy = original.is_some_and(|original| timestamp(original.created_at) == it.created_at);
            !is_copy && it.owner.is_none() && it.expires_at.as_ref().is_none_or(|at| *at > now)
        });
        let tokens = tokens.map(|it| Token { noun: ACCESS_TOKENS, name: it.name, creator: it.created_by });
        let joining = joining?.into_iter().filter(|it| it.expires_at > now).filter_map(|it| {
            Token::for_joining(it.for_cells, it.uses_left, it.id.to_string(), it.created_by)
        });
        Some(tokens.chain(joining).collect())
    }

    /// Creators are compared by name, because a person keeps their name when their token is replaced.
    fn describe(&self, place: &str, holm: &str, tokens: &[Token]) -> Vec<String> {
        let (own, others): (Vec<&Token>, Vec<&Token>) =
            tokens.iter().partition(|it| self.is_theirs(&it.name));
        let could_create = !own.is_empty()
            || self.person.is_some_and(|it| it.signed_in_at.is_some())
            || self.deleted.is_none_or(|it| it.role == AccessRole::Administrator);
        let mut warnings = Vec::new();
        for Token { name, .. } in own {
            warnings.push(format!(
                "{place} still has a valid token named {name}. To delete it, run `{holm} access token delete {name}`"
            ));
        }
        let name = self.name;
        for (noun, kind) in
            [(ACCESS_TOKENS, "access tokens"), ("node", "join tokens"), ("cell", "cell tokens")]
        {
            let names = |is_wanted: &dyn Fn(Option<&str>) -> bool| {
                let wanted = others.iter().filter(|it| it.noun == noun && is_wanted(it.creator.as_deref()));
                wanted.map(|it| it.name.as_str()).collect::<Vec<_>>()
            };
            let created = names(&|creator| creator.is_some_and(|it| self.is_theirs(it))).join(" ");
            if !created.is_empty() {
                warnings.push(format!(
                    "{place} still has {kind} that were created under the name {name}. \
                     To delete them, run `{holm} {noun} token delete {created}`"
                ));
            }
            let unknown = names(&|creator| creator.is_none()).join(", ");
            if could_create && !unknown.is_empty() {
                warnings.push(format!(
                    "{place} has {kind} without a recorded creator, which {name} may have created: {unknown}. \
                     Review them with `{holm} {noun} token list`"
                ));
            }
        }
        warnings
    }
}
