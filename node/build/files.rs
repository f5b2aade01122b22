//! Reads, writes and removes whole folders.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

/// The contents of files by their relative paths.
pub type Files = BTreeMap<String, Vec<u8>>;

pub fn read_folder(folder: &Path) -> io::Result<Files> {
    let mut files = Files::new();
    for name in names(folder)? {
        read_into(&mut files, folder, &name)?;
    }
    Ok(files)
}

/// The names of the entries of a folder.
pub fn names(folder: &Path) -> io::Result<Vec<String>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
}

/// Adds the file `root/name`, or all files below that folder.
pub fn read_into(files: &mut Files, root: &Path, name: &str) -> io::Result<()> {
    let path = root.join(name);
    if !path.is_dir() {
        files.insert(name.to_owned(), fs::read(path)?);
        return Ok(());
    }
    // Editors keep their temporary files under hidden names.
    let mut visible = names(&path)?.into_iter().filter(|entry| !entry.starts_with('.'));
    visible.try_for_each(|entry| read_into(files, root, &format!("{name}/{entry}")))
}

/// Replaces `folder` with one that contains exactly `files`.
pub fn write_folder(folder: &Path, files: &Files) -> io::Result<()> {
    remove_folder(folder)?;
    for (name, content) in files {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(path, content)?;
    }
    Ok(())
}

pub fn remove_folder(folder: &Path) -> io::Result<()> {
    if folder.exists() { fs::remove_dir_all(folder) } else { Ok(()) }
}
