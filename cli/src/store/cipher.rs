//! Writes and reads the files of one backup in a store, which are encrypted unless the backup has no key.

use std::io::{self, Read, Write};

use holm_backup::key::{Encrypting, Key};

use super::{Store, Upload};

/// The default is for plain files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cipher(pub Option<Key>);

impl Cipher {
    /// The name in the store of the file `plain`.
    pub fn name(&self, plain: &str) -> String {
        if self.0.is_some() { format!("{plain}.age") } else { plain.to_owned() }
    }

    /// The size in the store of a file with this much content.
    pub fn stored_bytes(&self, plain_bytes: u64) -> u64 {
        if self.0.is_some() { Key::encrypted_bytes(plain_bytes) } else { plain_bytes }
    }

    /// As [`Store::create`].
    pub fn create(&self, store: &dyn Store, name: &str, max_bytes: u64) -> io::Result<Box<dyn Upload>> {
        let file = store.create(name, self.stored_bytes(max_bytes))?;
        let Some(key) = &self.0 else { return Ok(file) };
        Ok(Box::new(Encrypted(key.encrypt(file)?)))
    }

    /// As [`Store::open`].
    pub fn open(&self, store: &dyn Store, name: &str) -> io::Result<Box<dyn Read + Send>> {
        let file = store.open(name)?;
        let Some(key) = &self.0 else { return Ok(file) };
        key.decrypt(file)
    }

    /// Writes a small file.
    pub fn write(&self, store: &dyn Store, name: &str, content: &[u8]) -> io::Result<()> {
        let mut file = self.create(store, name, content.len() as u64)?;
        file.write_all(content)?;
        file.finish()
    }

    /// Reads a small file, up to `max_bytes`.
    pub fn read(&self, store: &dyn Store, name: &str, max_bytes: u64) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        self.open(store, name)?.take(max_bytes).read_to_end(&mut content)?;
        Ok(content)
    }
}

struct Encrypted(Encrypting<Box<dyn Upload>>);

impl Write for Encrypted {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Upload for Encrypted {
    fn finish(self: Box<Self>) -> io::Result<()> {
        self.0.finish()?.finish()
    }
}
