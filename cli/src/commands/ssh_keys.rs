//! Public SSH keys of the user: from a file, or their own in `~/.ssh`.

use std::path::{Path, PathBuf};

use holm_api::ssh_key::{self, Refusal};

use crate::args::invocation::Invocation;
use crate::error::Error;
use crate::{output, secrets, text_file};

/// Names of keys that `ssh` tries by itself, newest kind first.
const NAMES: [&str; 5] =
    ["id_ed25519.pub", "id_ed25519_sk.pub", "id_ecdsa.pub", "id_ecdsa_sk.pub", "id_rsa.pub"];
/// Greatest size of a file; no public key is as large.
const FILE_MAX: u64 = 64 * 1024;

/// Reads the public key in a file; `-` is standard input.
///
/// # Errors
/// When the file cannot be read, or is anything but one public key.
pub fn read(file: &Path) -> Result<String, Error> {
    let (name, text) = match file == Path::new("-") {
        true => ("standard input".to_owned(), text_file::read(std::io::stdin(), FILE_MAX)),
        false => (Invocation::current().show_path(file), open(file)),
    };
    let hint = "use the file that contains the public key. Its name ends in .pub";
    let text = text.map_err(|error| Error::usage(format!("cannot read {name}: {error}"), hint))?;
    let derive = format!(
        "{hint}. To get the public key from a private key, run `ssh-keygen -y -f FILE`, or `puttygen -L \
         FILE` for a .ppk file"
    );
    secrets::refuse_private_key(&name, &text, &derive)?;
    ssh_key::read(&text).map_err(|refusal| Error::failed(format!("{name} {refusal}")))
}

/// The first public key in `~/.ssh` that `ssh` would use by itself, else the first of any name.
pub fn own() -> Option<String> {
    first_in(&std::env::home_dir()?.join(".ssh"))
}

fn first_in(folder: &Path) -> Option<String> {
    let mut others: Vec<PathBuf> =
        std::fs::read_dir(folder).ok()?.flatten().map(|entry| entry.path()).collect();
    others.retain(|path| path.extension().is_some_and(|extension| extension == "pub"));
    others.sort();
    let usual = NAMES.iter().map(|name| folder.join(name));
    others.retain(|path| !NAMES.iter().any(|name| path.ends_with(name)));
    usual.chain(others).find_map(|path| {
        let key = ssh_key::read(&open(&path).ok()?);
        if key == Err(Refusal::Private) {
            output::warn(&[format!(
                "{} is a private key despite its name, so it was not sent",
                path.display()
            )]);
        }
        key.ok()
    })
}

fn open(file: &Path) -> std::io::Result<String> {
    text_file::read(std::fs::File::open(file)?, FILE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_that_ssh_uses_by_itself_comes_first() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(first_in(folder.path()), None);
        let key = |name: &str| {
            format!("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti {name}")
        };
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        write("id_ed25519", "PRIVATE");
        write("a-server.pub", &key("server\n"));
        assert_eq!(first_in(folder.path()), Some(key("server")));
        write("id_rsa.pub", &key("anna\n"));
        assert_eq!(first_in(folder.path()), Some(key("anna")));
    }
}
