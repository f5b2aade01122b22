//! Makes the request for a rollout from the files on this machine.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use holm_api::rollout::{RolloutRow, RolloutVariables, StartRollout, VariablesQuery};
use holm_api::{Cell, Code, Image, ListQuery, ProjectListQuery};
use holm_site_file::Site;

use super::table::{BUILT_IN, Table};
use crate::args::rollout::Release;
use crate::args::site::File;
use crate::client::path;
use crate::commands::Context;
use crate::commands::site::file::SiteFile;
use crate::commands::site::sources;
use crate::error::Error;

pub struct Prepared {
    pub cx: Context,
    pub file: SiteFile,
    pub body: StartRollout,
    /// A message for each image of the top whose source has changed.
    pub changed_sources: Vec<String>,
}

/// Reads the file with the variables of each cell, and gives the top the images that it lacks.
pub async fn prepare(cx: &Context, typed: &Release, path: &Path) -> Result<Prepared, Error> {
    let mut file = SiteFile::open(&File { file: path.to_owned(), variables: typed.variables.clone() })?;
    let names =
        file.parsed.variable_names().map_err(|error| Error::failed(format!("{}, {error}", file.name)))?;
    let cells: Vec<Cell> = cx.client.list("/v1/cells", &ListQuery::default()).await?;
    let existing: BTreeSet<&str> = cells.iter().map(|cell| cell.name.as_str()).collect();
    let table = typed.cells.as_deref().map(|path| Table::read(path, &names, &existing)).transpose()?;
    let stored = Box::pin(stored_variables(cx, &file, typed)).await?;
    let is_selected = |cell: &Cell| typed.selector.iter().all(|it| it.holds(&cell.labels));
    let all = || {
        cells
            .iter()
            .map(|cell| {
                let variables = stored.cells.get(&cell.name).cloned().unwrap_or_default();
                (0, RolloutRow { cell: cell.name.clone(), variables })
            })
            .collect()
    };
    let mut sites: Vec<Site> = Vec::new();
    let rows: Vec<(usize, RolloutRow)> = table.as_ref().map_or_else(all, |table| table.rows.clone());
    for (line, row) in &rows {
        let place = table
            .as_ref()
            .map_or_else(|| format!("cell {}", row.cell), |table| format!("{}, line {line}", table.name));
        let cell = cells.iter().find(|cell| cell.name == row.cell).ok_or_else(|| Error::Failed {
            detail: format!("{place}: there is no cell `{}`", row.cell),
            hint: Some("`holm cell list` lists the cells".to_owned()),
        })?;
        if is_selected(cell) {
            let variables: BTreeMap<_, _> =
                row.variables.clone().into_iter().chain([("cell".to_owned(), row.cell.clone())]).collect();
            let (site, mut unused) = file.read(&variables).map_err(|error| error.about(&place))?;
            unused.retain(|name| !BUILT_IN.contains(&name.as_str()));
            file.refuse_unused(&unused)?;
            table.iter().try_for_each(|table| table.refuse_unknown(&unused, &file.name))?;
            sites.push(site);
        }
    }
    let cx = file.context(cx, sites.first().unwrap_or(&Site::default()))?;
    let images: Vec<Image> = cx.client.list("/v1/images", &ProjectListQuery::default()).await?;
    let mut present: BTreeSet<String> = images.into_iter().map(|image| image.name).collect();
    for site in &sites {
        Box::pin(file.import_images(&cx, site, &|name| !present.contains(name))).await?;
        present.extend(
            site.records
                .iter()
                .filter(|it| it.record.section() == "images")
                .map(|it| it.record.name().to_owned()),
        );
    }
    let changed_sources = sources::changed(&cx, &file, &sites).await?;
    let body = StartRollout {
        source: file.source(),
        options: typed.allowed.options(true),
        cells: rows.into_iter().filter(|_| table.is_some()).map(|(_, row)| row).collect(),
        selector: typed.selector.clone(),
        waves: typed.waves.clone(),
        soak_s: typed.soak,
        window: typed.window.clone(),
        time_zone: typed.time_zone.clone(),
        follow: typed.follow,
        reset: typed.reset,
    };
    Ok(Prepared { cx, file, body, changed_sources })
}

pub fn variables_path(site: &str) -> String {
    path::with_query("/v1/rollout-variables", &VariablesQuery { site: site.to_owned() }, &[])
}

/// The stored variables that the top will use. They can name images and secret files, which the request must provide.
async fn stored_variables(cx: &Context, file: &SiteFile, typed: &Release) -> Result<RolloutVariables, Error> {
    let mut stored = RolloutVariables::default();
    if typed.cells.is_some() || typed.reset {
        return Ok(stored);
    }
    let given: BTreeMap<String, String> = typed.variables.iter().cloned().collect();
    let head = |key: &str| file.parsed.head_value(key, &given);
    let cx = file.context(cx, &Site { project: head("project"), ..Site::default() })?;
    for site in [head("renamed_from"), head("name")].into_iter().flatten() {
        match cx.client.get::<RolloutVariables>(&variables_path(&site)).await {
            // A top with 0.4.0 stores no variables.
            Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => {}
            found => stored.cells.extend(found?.cells),
        }
    }
    for variables in stored.cells.values_mut() {
        variables.retain(|name, _| !given.contains_key(name));
    }
    Ok(stored)
}
