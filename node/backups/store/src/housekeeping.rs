//! The folders and files that file servers and desktops add to a share by themselves.

/// In lower case. A final `*` matches any text. No entry matches a valid name of a VM or a project.
const FOLDERS: &[&[&str]] = &[
    // Synology
    &["@eadir", "@tmp", "@sharebin", "#recycle", "#snapshot", ".synologyworkingdirectory"],
    // QNAP
    &["@recycle", "@recently-snapshot", "@transcode", "@__thumb", ".@*", ".streams"],
    // TrueNAS, Samba, NetApp and Ceph
    &[".zfs", ".recycle", ".snapshot", "~snapshot", ".snap"],
    // Windows
    &["$recycle.bin", "system volume information"],
    // macOS and its file servers
    &[".trashes", ".spotlight-v100", ".fseventsd", ".temporaryitems", ".documentrevisions-v100"],
    &[".appledouble", ".appledb", ".appledesktop", "network trash folder", "temporary items"],
    // Linux
    &["lost+found", ".snapshots", ".trash", ".trash-*"],
];
const FILES: &[&str] = &[
    ".ds_store",
    "._*",
    ".apdisk",
    ".com.apple.*",
    ".windows",
    "thumbs.db",
    "desktop.ini",
    "aquota.user",
    "aquota.group",
];

/// Whether `name`, which is one component of a path, is such a folder or file.
pub fn is_housekeeping(name: &str) -> bool {
    is_housekeeping_folder(name) || matches_any(FILES, name)
}

pub fn is_housekeeping_folder(name: &str) -> bool {
    FOLDERS.iter().any(|patterns| matches_any(patterns, name))
}

fn matches_any(patterns: &[&str], name: &str) -> bool {
    patterns.iter().any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix)),
        None => name.eq_ignore_ascii_case(pattern),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{Directory, Store};

    #[test]
    fn files_of_users_are_not_housekeeping() {
        for name in ["@eaDir", "$RECYCLE.BIN", ".@__thumb", ".Trash-1000", "._config", "Thumbs.db"] {
            assert!(is_housekeeping(name), "{name}");
        }
        for name in ["", "snapshots", "recycle", ".ssh", "@home", "Bücher"] {
            assert!(!is_housekeeping(name), "{name}");
        }
    }

    #[test]
    fn only_the_top_level_shows_housekeeping_folders() {
        let dir = tempfile::tempdir().unwrap();
        // `thumbs.db` is a valid name of a VM.
        for folder in ["", "#recycle/data", "data/ab", "data/ab/@eaDir", "thumbs.db"] {
            fs::create_dir_all(dir.path().join(folder)).unwrap();
            fs::write(dir.path().join(folder).join("file"), "").unwrap();
        }
        fs::create_dir(dir.path().join("empty")).unwrap();
        let store = Directory::open(dir.path()).unwrap();
        let mut names: Vec<_> = store.list("").unwrap().into_iter().map(|file| file.name).collect();
        names.sort();
        assert_eq!(names, ["data/ab/file", "file", "thumbs.db/file"]);
        assert_eq!(store.top_level().unwrap(), ["#recycle/", "data/", "empty/", "file", "thumbs.db/"]);
        assert_eq!(store.list("#recycle").unwrap().len(), 1, "a folder that is named is listed");
    }
}
