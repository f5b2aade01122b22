//! Tells faults of the host from defects of the release. Every other error that ends the daemon counts towards a fallback.

use std::error::Error;
use std::{fmt, io};

use nix::libc;

/// A disk is failing, full or closed to the daemon, or the host has run out of memory, threads or files.
const ERRNOS: [i32; 12] = [
    libc::EIO,
    libc::EUCLEAN,
    libc::EBADMSG,
    libc::ESTALE,
    libc::EROFS,
    libc::ENOSPC,
    libc::EDQUOT,
    libc::EACCES,
    libc::EPERM,
    libc::ENOMEM,
    libc::EAGAIN,
    libc::ENFILE,
];

#[derive(Debug)]
struct Fault(anyhow::Error);

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Error for Fault {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source()
    }
}

/// Marks an error that would stop any release. Its text stays the same.
pub fn of_host(error: impl Into<anyhow::Error>) -> anyhow::Error {
    Fault(error.into()).into()
}

/// The error that [`of_host`] has marked, if it has this type.
pub fn marked<T: Error + Send + Sync + 'static>(error: &anyhow::Error) -> Option<&T> {
    error.downcast_ref::<Fault>()?.0.downcast_ref()
}

pub fn is_of_host(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        let errno = cause.downcast_ref::<io::Error>().and_then(io::Error::raw_os_error);
        cause.is::<Fault>() || errno.is_some_and(|it| ERRNOS.contains(&it))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_causes_are_faults_of_the_host() {
        let failed = |errno| anyhow::Error::from(io::Error::from_raw_os_error(errno)).context("cannot start");
        assert!(is_of_host(&failed(libc::ENOSPC)));
        assert!(!is_of_host(&failed(libc::ENOENT)));
        let marked = of_host(failed(libc::ENOENT));
        assert!(is_of_host(&marked));
        assert_eq!(format!("{marked:#}"), format!("{:#}", failed(libc::ENOENT)));
    }
}
