//! `holm backup extract`

use std::io::{IsTerminal, Write};
use std::path::Path;

use holm_api::backups::{
    BackupFile, BackupFileFormat, BackupFileKind, BackupFileQuery, BackupFiles, PARTITION_HEADER,
    PARTITIONS_HEADER,
};
use holm_api::text;
use hyper::body::Body;

use super::choose;
use crate::args::Format;
use crate::args::backups::Extract;
use crate::client::{body, path};
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::table::Table;

pub async fn run(cx: &Context, typed: &Extract) -> Result<(), Error> {
    if let Some(to) = typed.to.as_ref().filter(|to| to.symlink_metadata().is_ok()) {
        return Err(Error::usage(
            format!("{} already exists", to.display()),
            "give --to the name of a new file",
        ));
    }
    if typed.tar && typed.to.is_none() && output::stdout_is_terminal() {
        return Err(Error::usage("an archive cannot be shown in a terminal", "add --to FILE, or use a pipe"));
    }
    let format = typed.tar.then_some(BackupFileFormat::Tar).or(typed.long.then_some(BackupFileFormat::Json));
    let backup = choose::backup(cx, &typed.backup, typed.repository.as_deref()).await?;
    let query = BackupFileQuery {
        path: typed.path.clone(),
        volume: typed.volume.clone(),
        partition: typed.partition,
        format,
    };
    let target = path::with_query(&path::of("backups", &backup.reference(), "/file")?, &query, &[]);
    let response = cx.client.for_store().open(&target).await?;
    if let Some(source) = source(response.headers()) {
        output::note(&source);
    }
    let is_directory =
        response.headers().get("content-type").is_some_and(|kind| kind.as_bytes().starts_with(b"text/plain"));
    let (what, bytes) = (format!("reading {}", typed.path), response.body().size_hint().lower());
    let Some(to) = &typed.to else {
        if std::io::stderr().is_terminal() {
            output::note(&format!("from backup {} of {}", backup.short_id(), backup.taken_at));
        }
        if typed.long {
            let mut json = Vec::new();
            body::copy(response, &what, |bytes| {
                json.extend_from_slice(bytes);
                Ok(())
            })
            .await?;
            return print_listing(cx, &json);
        }
        return body::copy(response, &what, output::print_bytes).await;
    };
    if is_directory {
        let hint = "add --tar to save it as an archive, or omit --to to list it";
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

/// Names the partition that was read. Older nodes do not report it.
fn source(headers: &hyper::HeaderMap) -> Option<String> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    Some(match (header(PARTITION_HEADER)?, header(PARTITIONS_HEADER)?) {
        ("0", _) => "reading the whole disk, which has no partitions".to_owned(),
        (used, all) if all.contains(';') => {
            format!("reading partition {used}. Choose another with --partition: {all}")
        }
        (_, only) => format!("reading partition {only}"),
    })
}

fn print_listing(cx: &Context, json: &[u8]) -> Result<(), Error> {
    let files: BackupFiles = serde_json::from_slice(json)
        .map_err(|error| Error::failed(format!("the node sent an invalid listing: {error}")))?;
    let name = |file: &BackupFile| file.name.replace(char::is_control, "?");
    let printed: String = match cx.output.format {
        Format::Json => output::json(&files),
        Format::Yaml => output::yaml(&files),
        Format::Name => files.items.iter().map(|file| name(file) + "\n").collect(),
        Format::Table => {
            let mut table = Table::new(&["TYPE", "SIZE", "MODIFIED", "NAME"]);
            for file in &files.items {
                let (kind, size) = match file.kind {
                    BackupFileKind::File => ("file", text::bytes(file.size_bytes)),
                    BackupFileKind::Directory => ("directory", String::new()),
                    BackupFileKind::Symlink => ("symlink", String::new()),
                    BackupFileKind::Other => ("other", String::new()),
                };
                table.row(vec![kind.to_owned(), size, file.modified_at.to_string(), name(file)]);
            }
            table.render()
        }
    };
    output::print_bytes(printed.as_bytes())
}
