//! Keeps the commands of a caller that is limited to cells away from the top's own records, which it may not read.

use holm_api::{Cell, ListQuery, WhoAmI};

use super::Context;
use crate::args::{Global, Noun, snapshot, trash};
use crate::client::Client;
use crate::error::Error;

pub async fn applies(client: &Client) -> Result<bool, Error> {
    let is_limited = |who: WhoAmI| {
        !who.cells.is_empty() && who.grants.iter().all(|it| !it.cells.is_empty() || it.project.is_some())
    };
    Ok(client.cell().is_none() && is_limited(client.get("/v1/whoami").await?))
}

/// Chooses the caller's only cell for a command about records that each cell keeps itself.
pub async fn choose_cell(global: &mut Global, noun: &Noun) -> Result<(), Error> {
    let needs_cell = match noun {
        Noun::Trash(trash::Verb::List(_) | trash::Verb::Restore(_)) => true,
        Noun::Snapshot(snapshot::Verb::List(typed)) => typed.vm.is_none(),
        _ => false,
    };
    if !needs_cell {
        return Ok(());
    }
    let cx = Context::new(global)?;
    if !applies(&cx.client).await.map_err(|error| super::destination::explain(error, global, &cx.client))? {
        return Ok(());
    }
    let cells: Vec<Cell> = cx.client.list("/v1/cells", &ListQuery::default()).await?;
    let [only] = &cells[..] else {
        let detail = format!("this command works in one cell, and you have access to {} cells", cells.len());
        return Err(Error::usage(
            detail,
            "use NAME@CELL or --in-cell CELL. `holm cell list` lists your cells",
        ));
    };
    global.in_cell = Some(only.name.clone());
    Ok(())
}
