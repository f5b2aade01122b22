//! `holm backup extract`

use std::io::{IsTerminal, Write};
use std::path::Path;

use holm_api::backups::BackupFileQuery;
use holm_api::text;
use hyper::body::Body;

use super::choose;
use crate::args::backups::Extract;
use crate::client::{body, path};
use crate::commands::Context;
use crate::error::Error;
use crate::output;

pub async fn run(cx: &Context, typed: &Extract) -> Result<(), Error> {
    if let Some(to) = typed.to.as_ref().filter(|to| to.symlink_metadata().is_ok()) {
        return Err(Error::usage(
            format!("{} already exists", to.display()),
            "give --to the name of a new file",
        ));
    }
    let backup = choose::backup(cx, &typed.backup, typed.repository.as_deref()).await?;
    let query = BackupFileQuery { path: typed.path.clone(), volume: typed.volume.clone() };
    let target = path::with_query(&path::of("backups", &backup.reference(), "/file")?, &query, &[]);
    let response = cx.client.for_store().open(&target).await?;
    let is_directory =
        response.headers().get("content-type").is_some_and(|kind| kind.as_bytes().starts_with(b"text/plain"));
    let (what, bytes) = (format!("reading {}", typed.path), response.body().size_hint().lower());
    let Some(to) = &typed.to else {
        if std::io::stderr().is_terminal() {
            output::note(&format!("from backup {} of {}", backup.short_id(), backup.taken_at));
        }
        return body::copy(response, &what, output::print_bytes).await;
    };
    if is_directory {
        let hint = "omit --to to list it, and extract its files one by one. For many files, restore a copy of the VM";
        return Err(Error::usage(format!("{} is a directory", typed.path), hint));
    }
    let dir = to.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut file = tempfile::NamedTempFile::new_in(dir).map_err(Error::file("write", to))?;
    body::copy(response, &what, |bytes| file.write_all(bytes).map_err(Error::file("write", to))).await?;
    file.as_file()
        .sync_all()
        .and_then(|()| Ok(file.persist_noclobber(to)?))
        .map_err(Error::file("write", to))?;
    let from = format!("backup {} of {}", backup.short_id(), backup.taken_at);
    cx.output.done(
        &backup,
        &format!("saved {} ({}) from {from} as {}", typed.path, text::bytes(bytes), to.display()),
    )
}
