//! A store with faults. Backup `n` has one chunk. It writes snapshot `n`, and pack `n` unless it finds a copy of the chunk.

use super::Set;

pub const BACKUPS: usize = 4;

/// In ascending order.
pub fn members(set: Set) -> impl Iterator<Item = usize> {
    (0..BACKUPS).filter(move |n| set & 1 << n != 0)
}

pub fn set_of(members: impl Iterator<Item = usize>) -> Set {
    members.fold(0, |set, n| set | 1 << n)
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Folder {
    /// The files that are there once all faults are undone.
    pub files: Set,
    pub omitted: Set,
    pub away: Set,
    pub changed: Set,
}

impl Folder {
    /// The files that a listing and direct requests for `requested` find.
    pub fn find(self, requested: Set) -> Set {
        self.files & !self.away & (!self.omitted | requested)
    }

    pub fn readable(self) -> Set {
        self.find(!0) & !self.changed
    }

    pub fn remove(&mut self, files: Set) {
        self.files &= !files;
    }

    /// Replaces a file, which ends its faults.
    pub fn write(&mut self, file: Set) {
        (self.files, self.away, self.changed) = (self.files | file, self.away & !file, self.changed & !file);
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Snapshot {
    pub chunk: u8,
    pub disk: u8,
    pub sequence: u8,
}

/// `holm/latest` and `holm/removed` in [`Store::notes`].
pub const LATEST: Set = 1;
pub const REMOVED: Set = 2;

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Store {
    pub snapshots: Folder,
    pub packs: Folder,
    pub notes: Folder,
    /// The packs that an index file lists.
    pub indexed: Set,
    /// The contents of `holm/removed`.
    pub deleted: Set,
    /// All backups that were ever made, and their contents.
    pub made: Set,
    pub contents: [Snapshot; BACKUPS],
}

impl Store {
    pub fn packs_with(&self, chunk: u8) -> Set {
        set_of(members(self.made).filter(|n| self.contents[*n].chunk == chunk))
    }

    /// The backups whose chunk is in one of `packs`.
    pub fn served_by(&self, packs: Set) -> Set {
        set_of(members(self.made).filter(|n| self.packs_with(self.contents[*n].chunk) & packs != 0))
    }

    pub fn read_latest(&self) -> Option<usize> {
        members(self.made).last().filter(|_| self.notes.readable() & LATEST != 0)
    }

    pub fn read_deleted(&self) -> Set {
        if self.notes.readable() & REMOVED == 0 { 0 } else { self.deleted }
    }

    pub fn undo_faults(&mut self) {
        for folder in [&mut self.snapshots, &mut self.packs, &mut self.notes] {
            *folder = Folder { files: folder.files, ..Folder::default() };
        }
    }
}
