//! `holm vm screenshot`. It writes only after the whole picture has arrived.

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use super::screen_advice::explain_older_release;
use crate::args::vm_screen::Screenshot;
use crate::client::{body, path};
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// The last chunk of every PNG file. A proxy can end a body early without an error.
const PNG_END: &[u8] = b"IEND\xae\x42\x60\x82";

pub async fn run(cx: &Context, typed: &Screenshot) -> Result<(), Error> {
    let is_stdout = typed.file == Path::new("-");
    if is_stdout && output::stdout_is_terminal() {
        return Err(Error::usage("a picture cannot be shown in a terminal", "name a file, or use a pipe"));
    }
    let target = path::of("vms", &typed.vm, "/screenshot")?;
    let mut incoming = cx.client.open(&target).await.map_err(explain_older_release)?.into_body();
    let mut png = Vec::new();
    while let Some(bytes) = body::next_bytes(&mut incoming).await? {
        png.extend_from_slice(&bytes);
    }
    if !png.ends_with(PNG_END) {
        return Err(body::cut_off());
    }
    if is_stdout {
        return output::print_bytes(&png);
    }
    replace(&typed.file, &png).map_err(Error::file("write", &typed.file))?;
    output::note(&format!("saved the screen of VM {} as {}", typed.vm, typed.file.display()));
    Ok(())
}

fn replace(file: &Path, png: &[u8]) -> io::Result<()> {
    // A rename would remove a link, a pipe or a device such as /dev/stdout.
    if fs::symlink_metadata(file).is_ok_and(|found| !found.is_file()) {
        return fs::write(file, png);
    }
    let permissions = fs::metadata(file).ok().map(|found| found.permissions());
    if permissions.as_ref().is_some_and(fs::Permissions::readonly) {
        return Err(io::Error::other("the file is write-protected"));
    }
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut partial = tempfile::NamedTempFile::new_in(dir)?;
    partial.write_all(png)?;
    permissions.map_or(Ok(()), |kept| partial.as_file().set_permissions(kept))?;
    partial.as_file().sync_all()?;
    partial.persist(file)?;
    Ok(())
}
