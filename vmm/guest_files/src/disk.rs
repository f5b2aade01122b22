//! Chooses the partition that has a path.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;

use crate::error::{Error, Result};
use crate::file_system::FileSystem;
use crate::inode::Inode;
use crate::scratch::{ReadAt, Scratch};
use crate::superblock::{Format, HEAD_BYTES};

#[derive(Clone, Copy, Debug)]
pub struct Partition {
    /// As Linux counts them. 0 is a disk without partitions.
    pub number: u32,
    pub start: u64,
    pub bytes: u64,
}

pub struct Disk {
    read_at: Rc<RefCell<ReadAt>>,
    partitions: Vec<(Partition, Format)>,
}

pub struct Found {
    pub partition: u32,
    pub files: FileSystem,
    pub inode: Inode,
}

impl Disk {
    pub fn new(mut read_at: ReadAt, listed: impl IntoIterator<Item = Partition>) -> Result<Self> {
        let mut partitions = Vec::new();
        for partition in listed {
            let mut head = [0; HEAD_BYTES];
            read_at(partition.start, &mut head[..partition.bytes.min(HEAD_BYTES as u64) as usize])?;
            partitions.push((partition, Format::of(&head)));
        }
        partitions.sort_by_key(|(partition, _)| std::cmp::Reverse(partition.bytes));
        Ok(Self { read_at: Rc::new(RefCell::new(read_at)), partitions })
    }

    /// The largest comes first.
    pub fn partitions(&self) -> &[(Partition, Format)] {
        &self.partitions
    }

    /// Looks for `path` in the partition `only`, or in all from the largest. `scratch` is a directory for a temporary file.
    pub fn find(&self, path: &[u8], only: Option<u32>, scratch: &Path) -> Result<Found> {
        let candidates = match only {
            Some(number) => {
                let at = self.partitions.iter().position(|(partition, _)| partition.number == number);
                &self.partitions[at.ok_or(Error::NoPartition(number))?..][..1]
            }
            None => {
                let last = self.partitions.iter().rposition(|(_, format)| *format == Format::Ext4);
                &self.partitions[..=last.ok_or(Error::NoFileSystem)?]
            }
        };
        for (partition, format) in candidates {
            let found = match format {
                Format::Ext4 => self.find_in(*partition, path, scratch),
                Format::Swap | Format::Fat if only.is_none() => continue,
                other => Err(Error::Unsupported(other.name().to_owned())),
            };
            match found {
                Err(Error::NotFound) => {}
                Err(cause) if partition.number != 0 && !matches!(cause, Error::NotInstalled(_)) => {
                    return Err(Error::Partition { number: partition.number, cause: Box::new(cause) });
                }
                found => return found,
            }
        }
        Err(Error::NotFound)
    }

    fn find_in(&self, partition: Partition, path: &[u8], scratch: &Path) -> Result<Found> {
        let disk = Rc::clone(&self.read_at);
        let read_at = move |offset, buffer: &mut [u8]| disk.borrow_mut()(partition.start + offset, buffer);
        let mut files = FileSystem::open(Scratch::new(Box::new(read_at), partition.bytes, scratch)?)?;
        Ok(Found { partition: partition.number, inode: files.resolve(path)?, files })
    }
}
