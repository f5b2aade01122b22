//! The tokens and people that cells hold.

use std::time::Duration;

use holm_api::sso::SsoStatus;
use holm_api::{Code, List};
use holm_model::ClusterId;
use holm_model::cell::Cell;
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

/// The warning about the top's tokens in a former cell. They stay, because they can be its only logins.
pub fn kept_by_former_cell(cell: &str, names: &[&str]) -> Option<String> {
    (!names.is_empty()).then(|| {
        format!(
            "the former cell {cell} keeps its copies of the top's access tokens, and deleting them on the top no longer \
             affects it. Create a token of its own there, and then run `holm access token delete --if-exists {}` there",
            names.join(" ")
        )
    })
}
