//! `holmd web-licenses`: prints the licences of the packages in the web page. The Debian package includes them.

use anyhow::{Context, Result};
use holm_node_base::web::EmbeddedFiles;

use super::output::print;

pub fn run(page: EmbeddedFiles) -> Result<()> {
    let (_, text) = page.iter().find(|(name, _)| *name == "licenses.txt").context(
        "this holmd does not include the web page. Install Node.js with npm, and build it with HOLM_WEB=required",
    )?;
    print(&String::from_utf8_lossy(text));
    Ok(())
}
