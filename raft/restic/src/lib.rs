//! Repositories in restic's format.
