//! The tokens and people that cells hold.

use std::time::Duration;

use holm_api::sso::SsoStatus;
use holm_api::{Code, List};
use holm_model::cell::Cell;
use holm_model::{ClusterId, State};
use holm_node_base::app::App;
use holm_node_cells::client::{CellClient, RequestError};
use serde::de::DeserializeOwned;

/// Clients repeat a request after five seconds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const PAGE_SIZE: usize = 1_000;
/// A cell holds at most one page of its own tokens, and one of its top's.
const PAGES_MAX: usize = 2;

/// All records of a collection in a cell of any release. None if the cell did not send them in time.
pub async fn list<T: DeserializeOwned>(app: &App, cell: &Cell, collection: &str) -> Option<Vec<T>> {
    if !cell.up {
        return None;
    }
    app.links.within(cell.id, RESPONSE_TIMEOUT, pages(app, cell.id, collection)).await.ok()?
}

/// The issuer of the cell's own single sign-on, if it has one. None if the cell did not respond in time.
pub async fn issuer(app: &App, cell: &Cell) -> Option<Option<String>> {
    if !cell.up {
        return None;
    }
    let client = CellClient::new(app, cell.id);
    match app.links.within(cell.id, RESPONSE_TIMEOUT, client.find::<SsoStatus>("/v1/sso")).await.ok()? {
        Err(RequestError::Refused(problem)) if problem.code == Code::NoSuchRoute => Some(None),
        found => Some(found.ok()??.sso.map(|it| it.issuer)),
    }
}

/// A release that lacks the collection has no such records.
async fn pages<T: DeserializeOwned>(app: &App, cell: ClusterId, collection: &str) -> Option<Vec<T>> {
    let client = CellClient::new(app, cell);
    let (mut items, mut marker) = (Vec::new(), String::new());
    for _ in 0..PAGES_MAX {
        let path = format!("/v1/{collection}?limit={PAGE_SIZE}{marker}");
        let page: List<T> = match client.find(&path).await {
            Err(RequestError::Refused(problem)) if problem.code == Code::NoSuchRoute => return Some(items),
            found => found.ok()??,
        };
        items.extend(page.items.into_iter().take(PAGE_SIZE));
        let Some(next) = page.next else { return Some(items) };
        marker = format!("&marker={}", next.replace('+', "%2B"));
    }
    None
}

/// The warnings about the top's tokens in a cell that is removed from `state`.
pub fn left_in_former_cell(state: &State, cell: &Cell) -> Vec<String> {
    let (name, mut warnings) = (&cell.name, Vec::new());
    let copies = Vec::from_iter(state.tokens_for_cell(cell.id).map(|it| it.name.as_str())).join(" ");
    if !copies.is_empty() {
        let how_long = match state.cell_drops_tokens(cell.id) {
            true => "until it next reaches this top, which a connected cell does within seconds",
            false => "because it or this top is not known to have cluster version 11",
        };
        warnings.push(format!(
            "the former cell {name} keeps its copies of the top's access tokens {how_long}. To delete them now, run \
             `holm access token delete --if-exists {copies}` there"
        ));
    }
    if cell.common != state.common_as_of() {
        warnings.push(format!(
            "the former cell {name} has not confirmed the top's latest changes, so removed people and deleted tokens \
             may still have access there. Check with `holm access token list` there"
        ));
    }
    warnings
}
