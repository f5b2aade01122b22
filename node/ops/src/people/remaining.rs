//! The access that remains after a person was removed or a token was deleted. Each warning names the next command.

mod accounts;

use std::time::Duration;

use futures::future::join_all;
use holm_model::access::{AccessRole, AccessToken, Creator, Person, is_reserved_name};
use holm_model::cell::Cell;
use holm_model::{State, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::address::is_same_address;
use super::likeness::{Likeness, has_lost_letters_of};
use crate::access_tokens::cells;
use crate::cells::confirmation::confirms;
use crate::{Caller, timestamp};

/// How long a cell has to confirm the deletion, before its tokens are listed.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(1_500);
const ACCESS_TOKENS: &str = "access";

/// Access that has not ended.
pub struct Remainder {
    pub warning: String,
    pub certainty: Certainty,
}

#[derive(Clone, Copy)]
pub enum Certainty {
    /// It probably belongs to the person, and lasts until an administrator acts.
    Theirs,
    /// A cell has not shown that the access has ended there.
    Unconfirmed,
    Possible,
}

impl Remainder {
    fn theirs(warning: String) -> Self {
        Self { warning, certainty: Certainty::Theirs }
    }

    fn possible(warning: String) -> Self {
        Self { warning, certainty: Certainty::Possible }
    }
}

/// The access of `name`, within the limits of `caller`. `before` and `state` surround the change.
pub async fn find(app: &App, caller: &Caller, name: &str, before: &State, state: &State) -> Vec<Remainder> {
    let deleted = before.access.access_tokens.get(name);
    if deleted.is_some_and(|it| it.delegation.is_some()) {
        return Vec::new();
    }
    let owner = before.access.person_behind(name).and_then(|it| state.access.people.get(&it.id));
    let named = state.access.person_named(name);
    // A person who only loses one of their tokens is meant to keep the others.
    let staying = owner.filter(|it| it.removed_at.is_none() && named.is_none()).map(|it| it.id);
    let person = owner.or(named).filter(|_| staying.is_none());
    let owned = person.iter().flat_map(|it| before.access.tokens_of(it)).filter(|it| it.person.is_none());
    let mut names: Vec<&str> = owned.map(|it| it.name.as_str()).chain([name]).collect();
    names.extend(person.iter().flat_map(|it| it.email.iter().chain([&it.name])).map(String::as_str));
    let mut likenesses = person.map(Likeness::of_person).unwrap_or_default();
    likenesses.push(Likeness::of(name));
    let mut created = before.access.created_by(name);
    if staying.is_some() {
        let is_its =
            |creator: Option<&Creator>| creator.is_some_and(|it| it.token == deleted.map(|it| it.secret));
        created.unowned.retain(|it| is_its(it.creator.as_deref()));
        created.join_tokens.retain(|it| is_its(it.creator.as_deref()));
    }
    let is_service = |name: &String| state.access.access_tokens.get(name).is_some_and(|it| it.is_service);
    let unowned = created.unowned.iter().map(|it| it.name.clone()).filter(|it| !is_service(it));
    let created_here = unowned.chain(created.join_tokens.iter().map(|it| it.id.to_string())).collect();
    let search =
        Search { app, caller, state, name, names, likenesses, deleted, person, staying, created_here };
    let (covered, hidden): (Vec<&Cell>, Vec<&Cell>) =
        state.cells.cells.values().partition(|it| caller.covers(state, Some(it.id)));
    let in_cells = join_all(covered.iter().map(|cell| search.in_cell(cell)));
    let (in_cells, in_hidden) = tokio::join!(in_cells, search.in_hidden(&hidden, before));
    let own = search.accounts().into_iter().chain(search.describe(None, &search.tokens_here()));
    let own = own.chain(search.made_with_deleted_token());
    own.chain(in_cells.into_iter().flatten()).chain(in_hidden.map(Remainder::possible)).collect()
}

struct Search<'a> {
    app: &'a App,
    caller: &'a Caller,
    state: &'a State,
    name: &'a str,
    /// The names of the person, and of the tokens that are theirs only by that name.
    names: Vec<&'a str>,
    likenesses: Vec<Likeness>,
    deleted: Option<&'a AccessToken>,
    person: Option<&'a Person>,
    /// The owner of the deleted token, who is not removed.
    staying: Option<Uuid>,
    /// The tokens of this cluster that the person has created but does not own.
    created_here: Vec<String>,
}

/// An access token that is not a service, or a valid join token, here or in a cell.
struct Token {
    /// The word before `token` in its commands.
    noun: &'static str,
    name: String,
    creator: Option<String>,
    /// The name of the person who owns it.
    owner: Option<String>,
    created_at: Option<holm_api::Timestamp>,
    /// Whether it was created with a token that no longer exists, and whose holder is unknown.
    is_untraceable: bool,
    /// It then counts only as the creator of others.
    has_expired: bool,
}

impl Token {
    fn for_joining(for_cells: bool, uses_left: u32, name: String, creator: Option<String>) -> Option<Self> {
        // Even a used token can replace the secret of a cell.
        (for_cells || uses_left > 0).then_some(Self {
            noun: if for_cells { "cell" } else { "node" },
            name,
            creator,
            owner: None,
            created_at: None,
            is_untraceable: false,
            has_expired: false,
        })
    }
}

fn is_shown_as(person: &Person, name: &str) -> bool {
    Likeness::of_shown(person).iter().any(|it| it.resembles(&Likeness::of(name)))
}

impl Search<'_> {
    fn is_theirs(&self, name: &str) -> bool {
        self.names.iter().any(|own| *own == name || is_same_address(own, name))
    }

    /// Whether the person has or had a token with this name. Another person's new token must not have had it when `later` was created.
    fn had_token(&self, name: &str, later: Option<&Token>) -> bool {
        let Some((person, since)) = self.person.and_then(|it| Some((it, it.token_names.get(name)?))) else {
            return false;
        };
        let present = self.state.access.access_tokens.get(name);
        let present =
            present.filter(|it| it.person.is_some_and(|id| id != person.id) && it.created_at > *since);
        present
            .zip(later.and_then(|it| it.created_at.as_ref()))
            .is_none_or(|(it, at)| *at < timestamp(it.created_at))
    }

    fn resembles(&self, other: &Likeness) -> bool {
        self.likenesses.iter().any(|it| it.resembles(other))
    }

    fn tokens_here(&self) -> Vec<Token> {
        let (access, now, grant) = (&self.state.access, self.app.raft.now(), self.caller.grant());
        let tokens = access.access_tokens.values().filter(|it| {
            let is_own = it.delegation.is_none() && !it.is_service && self.state.top_of(it).is_none();
            is_own && self.caller.includes(&it.grant())
        });
        let tokens = tokens.map(|it| Token {
            noun: ACCESS_TOKENS,
            name: it.name.clone(),
            creator: it.creator.as_ref().map(|it| it.name.clone()),
            owner: it.person.and_then(|id| access.people.get(&id)).map(|it| it.name.clone()),
            created_at: Some(timestamp(it.created_at)),
            is_untraceable: it.creator.as_ref().is_some_and(|creator| {
                creator.person.is_none() && creator.token.is_some_and(|it| access.token_of(it).is_none())
            }),
            has_expired: it.has_expired(now),
        });
        let joining = access.join_tokens.values().filter(|it| it.expires_at > now && grant.cells.is_empty());
        let joining = joining.filter_map(|it| {
            let creator = it.creator.as_ref().map(|it| it.name.clone());
            Token::for_joining(it.for_cells, it.uses_left, it.id.to_string(), creator)
        });
        tokens.chain(joining).collect()
    }

    fn is_removal(&self) -> bool {
        self.person.is_some_and(|it| it.removed_at.is_some())
    }

    /// A token that somebody made for a colleague belongs to its creator, and so do those that the colleague makes with it.
    fn made_with_deleted_token(&self) -> Vec<Remainder> {
        let (now, name) = (self.app.raft.now(), self.name);
        let made = self.state.access.access_tokens.values().filter(|it| {
            let is_made = it.creator.as_ref().zip(self.deleted).is_some_and(|(creator, deleted)| {
                let is_inherited = it.person.is_some() && [creator.person, self.staying].contains(&it.person);
                is_inherited && creator.token == Some(deleted.secret)
            });
            is_made && !it.has_expired(now) && self.caller.includes(&it.grant())
        });
        let certainty = if self.is_removal() { Certainty::Theirs } else { Certainty::Possible };
        let describe = |AccessToken { name: found, .. }: &AccessToken| {
            let warning = format!(
                "the token {found} was created with the token {name}, and is still valid. To delete it, run \
                 `holm access token delete {found}`"
            );
            Remainder { warning, certainty }
        };
        made.map(describe).collect()
    }

    async fn in_cell(&self, cell: &Cell) -> Vec<Remainder> {
        let (place, holm) = addressed(cell);
        let is_confirmed = confirms(self.app, self.state, cell, CONFIRM_TIMEOUT).await;
        let (tokens, accounts) = tokio::join!(self.tokens_in(cell), self.accounts_in(cell));
        let mut warnings = self.describe(Some(cell), tokens.as_deref().unwrap_or_default());
        let has_responded = tokens.is_some() && accounts.is_some();
        warnings.extend(accounts.into_iter().flatten());
        if self.state.is_ignored_by(cell) {
            warnings.push(Remainder::theirs(format!(
                "{place} has seen a later recovery of this top and ignores its tokens, so {} may still have access \
                 there. Run `holm cell leave` in that cell, join it again, and check `{holm} access token list`",
                self.name
            )));
            return warnings;
        }
        let why = match (cell.up, has_responded, is_confirmed) {
            (false, ..) => "is away",
            (_, false, _) => "did not respond",
            (_, _, false) => "has not confirmed the change",
            (true, true, true) => return warnings,
        };
        let next =
            if self.is_removal() { "Repeat the removal later, or check them" } else { "Check them later" };
        let warning = format!(
            "{place} {why}, so {} may still have access there. The cell deletes its copies of deleted tokens when it \
             reaches the top, but keeps its own tokens. {next} with `{holm} access token list`",
            self.name
        );
        warnings.push(Remainder { warning, certainty: Certainty::Unconfirmed });
        warnings
    }

    /// A cell that missed a change of its labels still has the tokens for the former ones. The caller may not learn its name.
    async fn in_hidden(&self, cells: &[&Cell], before: &State) -> Option<String> {
        let behind = cells.iter().filter(|cell| cell.common != before.common_as_of());
        join_all(behind.map(|cell| confirms(self.app, self.state, cell, CONFIRM_TIMEOUT))).await.contains(&false).then(|| {
            format!(
                "a cell outside your limit has not confirmed the latest changes. If its labels matched earlier, {} may \
                 still have access there until it reaches the top. Ask an administrator of all cells to check \
                 `holm cell list`",
                self.name
            )
        })
    }

    /// The cell's tokens, except copies of present ones. Names are checked, because they become part of commands.
    async fn tokens_in(&self, cell: &Cell) -> Option<Vec<Token>> {
        let (tokens, joining) = tokio::join!(
            cells::list::<holm_api::AccessToken>(self.app, cell, "access-tokens"),
            cells::list::<holm_api::JoinToken>(self.app, cell, "join-tokens"),
        );
        let tokens = tokens.filter(|all| {
            all.iter().all(|it| it.owner.is_some() || limits::token_name("name", &it.name).is_ok())
        })?;
        let now = timestamp(self.app.raft.now());
        let access = &self.state.access;
        let is_known = |creator: &String, at: &holm_api::Timestamp| {
            is_reserved_name(creator)
                || access.person_named(creator).is_some()
                || access.access_tokens.get(creator).is_some_and(|it| timestamp(it.created_at) <= *at)
                || tokens.iter().any(|it| {
                    it.person.as_ref() == Some(creator) || it.name == *creator && it.created_at <= *at
                })
        };
        let own = tokens.iter().filter(|it| {
            let original = access.access_tokens.get(&it.name);
            let is_copy = original.is_some_and(|original| timestamp(original.created_at) == it.created_at);
            !is_copy && it.owner.is_none() && !it.service
        });
        let tokens = own.cloned().map(|it| Token {
            noun: ACCESS_TOKENS,
            is_untraceable: it
                .created_by
                .as_ref()
                .is_some_and(|by| !is_known(by, &it.created_at) && limits::token_name("name", by).is_ok()),
            name: it.name,
            creator: it.created_by,
            owner: it.person,
            created_at: Some(it.created_at),
            has_expired: it.expires_at.is_some_and(|at| at <= now),
        });
        let joining = joining?.into_iter().filter(|it| it.expires_at > now).filter_map(|it| {
            Token::for_joining(it.for_cells, it.uses_left, it.id.to_string(), it.created_by)
        });
        Some(tokens.chain(joining).collect())
    }

    /// Those of a cell's `tokens` without an owner that the person has created, also through other such tokens. A cell does not
    /// know the people of its top, so it has only the names of the creators.
    fn created_in_cell<'t>(&self, tokens: &'t [Token]) -> Vec<&'t str> {
        let mut found = Vec::new();
        let is_new = |token: &Token, found: &[&str]| {
            let is_creator = |name: &str| {
                self.is_theirs(name)
                    || self.had_token(name, Some(token))
                    || self.created_here.iter().any(|it| it == name)
                    || found.contains(&name)
            };
            token.owner.is_none()
                && self.state.access.person_named(&token.name).is_none()
                && !found.contains(&token.name.as_str())
                && token.creator.as_deref().is_some_and(is_creator)
        };
        while let Some(token) = tokens.iter().find(|it| is_new(it, &found)) {
            found.push(token.name.as_str());
        }
        found
    }

    /// Whether an access token is probably the person's own. In this cluster, an owner answers that.
    fn is_held(&self, token: &Token, is_in_cell: bool) -> bool {
        let holder = token.owner.as_ref().unwrap_or(&token.name);
        let is_similar = || {
            self.resembles(&Likeness::of(holder))
                || self.person.is_some_and(|it| has_lost_letters_of(it, holder) || is_shown_as(it, holder))
        };
        // The name of a program's token, such as `ci`, says nothing about `ci-prod`.
        let is_human = self.person.is_some_and(|it| it.signed_in_at.is_some() || it.name.contains('@'));
        let is_device = || is_human && Likeness::of_device_token(holder).iter().any(|it| self.resembles(it));
        self.is_theirs(holder)
            || match token.owner {
                Some(_) => is_in_cell && is_similar(),
                None => is_similar() || is_device() || is_in_cell && self.had_token(holder, Some(token)),
            }
    }

    /// The warnings about the tokens of `cell`, or of this cluster.
    fn describe(&self, cell: Option<&Cell>, tokens: &[Token]) -> Vec<Remainder> {
        let (place, holm) = cell.map_or_else(|| ("this cluster".to_owned(), "holm".to_owned()), addressed);
        let created = match cell {
            Some(_) => self.created_in_cell(tokens),
            None => self.created_here.iter().map(String::as_str).collect(),
        };
        let valid = tokens.iter().filter(|it| !it.has_expired);
        let (own, others): (Vec<&Token>, Vec<&Token>) =
            valid.partition(|it| it.noun == ACCESS_TOKENS && self.is_held(it, cell.is_some()));
        let could_create = !own.is_empty()
            || self.person.is_some_and(|it| it.signed_in_at.is_some())
            || self.deleted.is_none_or(|it| it.role == AccessRole::Administrator);
        let mut warnings = Vec::new();
        for Token { name, owner, .. } in own {
            let owned = owner.as_ref().map(|it| format!(", which belongs to {it}")).unwrap_or_default();
            warnings.push(Remainder::theirs(format!(
                "{place} still has a valid token named {name}{owned}. To delete it, run `{holm} access token delete {name}`"
            )));
        }
        let name = self.name;
        for (noun, kind) in
            [(ACCESS_TOKENS, "access tokens"), ("node", "join tokens"), ("cell", "cell tokens")]
        {
            let names = |wanted: &dyn Fn(&Token) -> bool| {
                let unowned = others.iter().filter(|it| it.noun == noun && it.owner.is_none());
                Vec::from_iter(unowned.filter(|it| wanted(it)).map(|it| it.name.as_str()))
            };
            let theirs = names(&|it| created.contains(&it.name.as_str())).join(" ");
            if !theirs.is_empty() {
                warnings.push(Remainder::theirs(format!(
                    "{place} still has {kind} without an owner that {name} has created. \
                     To delete them, run `{holm} {noun} token delete {theirs}`"
                )));
            }
            let untraceable = names(&|it| {
                it.is_untraceable
                    && !created.contains(&it.name.as_str())
                    && self.state.access.person_named(&it.name).is_none()
            });
            if self.is_removal() && !untraceable.is_empty() {
                warnings.push(Remainder::theirs(format!(
                    "{place} has {kind} without an owner that were created with a deleted token, which {name} may have had. \
                     To delete them, run `{holm} {noun} token delete {}`",
                    untraceable.join(" ")
                )));
            }
            let unknown = names(&|it| it.creator.is_none()).join(", ");
            if could_create && !unknown.is_empty() {
                warnings.push(Remainder::possible(format!(
                    "{place} has {kind} without an owner or a recorded creator, which {name} may have created: {unknown}. \
                     Review them with `{holm} {noun} token list`"
                )));
            }
        }
        warnings
    }
}

/// A cell in a sentence, and the beginning of a command for it.
fn addressed(cell: &Cell) -> (String, String) {
    (format!("cell {}", cell.name), format!("holm --in-cell {}", cell.name))
}
