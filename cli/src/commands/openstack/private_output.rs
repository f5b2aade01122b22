//! The shell creates `clouds.yaml` for a redirection, usually readable for everyone.

use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;

use crate::error::Error;

const GROUP_AND_OTHERS: u32 = 0o077;

/// Gives standard output the mode 600, if it is a file that other users can open.
pub fn restrict() -> Result<(), Error> {
    let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let found = file.metadata()?;
    if !found.is_file() || found.permissions().mode() & GROUP_AND_OTHERS == 0 {
        return Ok(());
    }
    file.set_permissions(Permissions::from_mode(0o600)).map_err(|error| Error::Failed {
        detail: format!("cannot give the output file the mode 600, which its secret needs: {error}"),
        hint: Some("redirect the output to a new file in your home directory".into()),
    })
}
