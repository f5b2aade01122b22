//! The accounts at a provider that remain, here and in cells.

use holm_model::access::Person;
use holm_model::cell::Cell;
use holm_model::limits;
use holm_model::version::Feature;

use super::{Remainder, Search, is_shown_as};
use crate::access_tokens::cells;
use crate::people::address::is_same_address;
use crate::people::likeness::{Likeness, has_lost_letters_of};

impl Search<'_> {
    /// Accounts at the provider, and the rights that the top gives.
    pub(super) fn accounts(&self) -> Vec<Remainder> {
        let access = &self.state.access;
        let others = access.people.values().filter(|it| {
            let has_account = access.sso.as_ref().is_some_and(|sso| sso.issuer == it.issuer);
            let has_access = has_account || access.tokens_of(it).any(|token| token.person.is_some());
            it.removed_at.is_none()
                && Some(it.id) != self.staying
                && self.caller.cells.is_empty()
                && has_access
        });
        let shown = self.person.map(Likeness::of_shown).unwrap_or_default();
        let is_shown = |name: &Likeness| shown.iter().any(|own| own.resembles(name));
        let (people, others): (Vec<&Person>, Vec<&Person>) = others.partition(|it| {
            Likeness::of_person(it).iter().any(|name| self.resembles(name) || is_shown(name))
                || self.names.iter().any(|own| has_lost_letters_of(it, own) || is_shown_as(it, own))
        });
        // Many people share a display name, so that alone is only a warning.
        let namesakes = others.into_iter().filter(|it| Likeness::of_shown(it).iter().any(is_shown));
        let namesakes = namesakes.map(|Person { name, .. }| {
            Remainder::possible(format!(
                "the person {name} has the same display name, and still has access. If they are not someone else, run \
                 `holm access person remove {name}`"
            ))
        });
        let people = people.into_iter().map(|Person { name, issuer, .. }| {
            let access = if issuer.is_empty() {
                "still owns tokens"
            } else {
                "can still sign in through the provider"
            };
            format!(
                "the person {name} has the same or a similar name or address, and {access}. \
                 To end that, run `holm access person remove {name}`"
            )
        });
        let top = self.state.top.iter().flat_map(|top| {
            let names = top.common.access_tokens.keys().filter(|name| {
                self.is_theirs(name) || self.had_token(name, None) || self.resembles(&Likeness::of(name))
            });
            names.map(|name| {
                format!(
                    "the token {name} of the top {} still reaches this cell through the top. \
                     To end that, delete it there too",
                    top.name
                )
            })
        });
        let nameless = access.people.values().filter(|it| {
            let has_no_name =
                it.name.split('-').next() == Some("person") && it.email.is_none() && it.user_name.is_none();
            has_no_name
                && it.full_name.is_none()
                && it.display_name.is_none()
                && it.removed_at.is_none()
                && access.sso.is_some()
                && self.caller.cells.is_empty()
        });
        let nameless = Vec::from_iter(nameless.map(|it| it.name.as_str())).join(", ");
        let nameless = (!nameless.is_empty()).then(|| {
            Remainder::possible(format!(
                "these accounts have no recorded name, so one of them may belong to {}: {nameless}. Compare the subjects in \
                 `holm access person list -o json` with those at the provider, and name them with `holm access person set`",
                self.name
            ))
        });
        people.chain(top).map(Remainder::theirs).chain(namesakes).chain(nameless).collect()
    }

    /// A cell's own single sign-on knows nothing of the top's removals. None if the cell did not respond.
    pub(super) async fn accounts_in(&self, cell: &Cell) -> Option<Vec<Remainder>> {
        let (issuer, people) = tokio::join!(
            cells::issuer(self.app, cell),
            cells::list::<holm_api::person::Person>(self.app, cell, "people"),
        );
        let Some(issuer) = issuer? else { return Some(Vec::new()) };
        let is_same_provider = self.person.is_some_and(|it| it.issuer == issuer);
        let mut similar = people?;
        similar.retain(|it| {
            let mut names = it.email.iter().chain(&it.display_name).chain([&it.name]);
            is_same_provider && it.subject.as_ref() == self.person.map(|own| &own.subject)
                || names.any(|name| self.is_theirs(name) || self.resembles(&Likeness::of(name)))
        });
        let (place, holm) = (&cell.name, format!("holm --in-cell {} access", cell.name));
        let (removed, present): (Vec<_>, Vec<_>) =
            similar.into_iter().partition(|it| it.removed_at.is_some());
        if let Some(person) = self.person.filter(|it| it.removed_at.is_some() && present.is_empty()) {
            // The cell bars an account by its subject or its latest address. It may not recognise any other name.
            let address =
                Some(person.email.as_ref().unwrap_or(&person.name)).filter(|it| limits::is_email(it));
            let bars = |it: &holm_api::person::Person| {
                let mut names = it.email.iter().chain([&it.name]);
                is_same_provider && it.subject.as_ref() == Some(&person.subject)
                    || address.is_some_and(|address| names.any(|name| is_same_address(name, address)))
            };
            let can_add =
                cell.summary.as_ref().and_then(|it| it.version) >= Some(Feature::Identities.version());
            let advice = match address {
                Some(it) if can_add => {
                    format!("and run `{holm} person set {it}` and `{holm} person remove {it}`")
                }
                Some(it) => format!(
                    "and run `{holm} token create {it} --role reader` and `{holm} person remove {it}`"
                ),
                None => "because Holm has no address to bar there".to_owned(),
            };
            let warning = format!(
                "cell {place} has its own single sign-on, which may still admit {}. Disable their account at its provider, {advice}",
                address.unwrap_or(&person.name)
            );
            let remainder =
                if is_same_provider { Remainder::theirs(warning) } else { Remainder::possible(warning) };
            return Some(Vec::from_iter((!removed.iter().any(bars)).then_some(remainder)));
        }
        let remainder = |name: String| {
            limits::token_name("name", &name).ok()?;
            Some(Remainder::theirs(format!(
                "cell {place} has its own single sign-on, and its person {name} has the same account or a similar name. \
                 To end their access, run `{holm} person remove {name}`"
            )))
        };
        present.into_iter().map(|it| remainder(it.name)).collect()
    }
}
