//! The backups of one cluster in a directory: their names, their order and `--keep`.
//!
//! In `plant-2027-01-31T020000Z-1a2b3c4d-12.holm`, the time is only for people. The end of the cluster's id separates clusters
//! with the same name, and the last number gives the order. Earlier releases wrote `plant-2027-01-31T020000Z.holm`. Such a
//! file is identified and ordered by its content.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use uuid::Uuid;

const SUFFIX: &str = ".holm";
/// The time in a name, with 0 for each digit.
const TIME_PATTERN: &str = "0000-00-00T000000Z";

/// The facts that retention needs from a backup that could be opened.
pub struct Inspected {
    pub cluster: Uuid,
    /// The generation and the revision. The generation increases when a cluster is restored or recovered.
    pub position: (u32, u64),
}

/// The files that existed before the new backup. Only these can be deleted.
pub struct Series {
    cluster_name: String,
    cluster: Uuid,
    /// Each with its sequence number, if it has one.
    files: Vec<(Option<u64>, PathBuf)>,
}

impl Series {
    pub fn read(dir: &Path, cluster_name: &str, cluster: Uuid) -> io::Result<Self> {
        let mut series = Self { cluster_name: cluster_name.to_owned(), cluster, files: Vec::new() };
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if let Some(sequence) = series.parse(&entry.file_name().to_string_lossy()) {
                series.files.push((sequence, entry.path()));
            }
        }
        series.files.sort();
        Ok(series)
    }

    fn tag(&self) -> String {
        format!("-{:08x}-", self.cluster.as_u128() & 0xffff_ffff)
    }

    /// None if the name does not belong to this series.
    fn parse(&self, name: &str) -> Option<Option<u64>> {
        let rest = name.strip_prefix(&self.cluster_name)?.strip_prefix('-')?.strip_suffix(SUFFIX)?;
        let (time, rest) = rest.split_at_checked(TIME_PATTERN.len())?;
        if time.replace(|c: char| c.is_ascii_digit(), "0") != TIME_PATTERN {
            return None;
        }
        if rest.is_empty() { Some(None) } else { rest.strip_prefix(&self.tag())?.parse().ok().map(Some) }
    }

    /// The name of the next backup, which every file system allows.
    pub fn next_name(&self, at: SystemTime) -> String {
        let at = humantime::format_rfc3339_seconds(at).to_string().replace(':', "");
        let sequence = self.files.last().and_then(|(sequence, _)| *sequence).unwrap_or(0).saturating_add(1);
        format!("{}-{at}{}{sequence}{SUFFIX}", self.cluster_name, self.tag())
    }

    /// Deletes the backups that are older than the `keep` latest usable ones, of which the new backup is the first.
    /// Adds their paths to `deleted`. Returns a warning for each file that stays although `inspect` cannot open it.
    pub fn prune(
        &self,
        keep: usize,
        inspect: impl Fn(&[u8]) -> Result<Inspected, String>,
        deleted: &mut Vec<String>,
    ) -> io::Result<Vec<String>> {
        if self.files.len() < keep {
            return Ok(Vec::new());
        }
        let open = |path: &PathBuf| inspect(&fs::read(path).map_err(|error| error.to_string())?);
        let stays = |path: &PathBuf, why| {
            format!("{} was not deleted and does not count for --keep: {why}", path.display())
        };
        let (mut warnings, mut numbered, mut unnumbered) = (Vec::new(), Vec::new(), Vec::new());
        for (sequence, path) in &self.files {
            match (sequence, open(path)) {
                (_, Ok(found)) if found.cluster != self.cluster => {}
                (Some(sequence), found) => {
                    numbered.push((*sequence, found.map(|found| found.position), path))
                }
                (None, Ok(found)) => unnumbered.push((found.position, path)),
                // The file may belong to another cluster with another passphrase.
                (None, Err(why)) => warnings.push(stays(path, why)),
            }
        }
        let mut ordered = Vec::new();
        for (position, path) in unnumbered {
            let follows =
                numbered.iter().rfind(|(_, other, _)| other.as_ref().is_ok_and(|other| *other < position));
            ordered.push(((follows.map_or(0, |(sequence, ..)| *sequence), Some(position)), path, None));
        }
        ordered.extend(
            numbered.into_iter().map(|(sequence, found, path)| ((sequence, None), path, found.err())),
        );
        ordered.sort();
        let mut usable = 1;
        for (_, path, problem) in ordered.into_iter().rev() {
            match problem {
                _ if usable >= keep => {
                    remove(path)?;
                    deleted.push(path.display().to_string());
                }
                Some(why) => warnings.push(stays(path, why)),
                None => usable += 1,
            }
        }
        Ok(warnings)
    }
}

/// Another node that writes to the same directory may have deleted the file already.
fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path)
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The files of these tests hold `CLUSTER GENERATION REVISION` in plain text.
    fn inspect(bytes: &[u8]) -> Result<Inspected, String> {
        let numbers: Vec<u32> = String::from_utf8_lossy(bytes).split(' ').flat_map(str::parse).collect();
        let [cluster, generation, revision] = numbers[..] else { return Err("damaged".to_owned()) };
        Ok(Inspected { cluster: Uuid::from_u128(cluster.into()), position: (generation, revision.into()) })
    }

    fn save(dir: &Path, cluster: u128, year: u32, content: &str, keep: usize) -> Vec<String> {
        let series = Series::read(dir, "plant", Uuid::from_u128(cluster)).unwrap();
        let at = humantime::parse_rfc3339(&format!("{year}-01-01T02:00:00Z")).unwrap();
        fs::write(dir.join(series.next_name(at)), content).unwrap();
        let (before, mut deleted) = (names(dir).len(), Vec::new());
        let warnings = series.prune(keep, inspect, &mut deleted).unwrap();
        assert_eq!(deleted.len(), before - names(dir).len());
        assert!(deleted.iter().all(|path| !Path::new(path).exists()));
        warnings
    }

    fn names(dir: &Path) -> Vec<String> {
        let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<_> = names.map(|name| name.replace("-01-01T020000Z", "")).collect();
        names.sort();
        names
    }

    #[test]
    fn neither_clock_nor_revision_orders_numbered_backups() {
        let dir = tempfile::tempdir().unwrap();
        for (year, content) in [(2099, "1 1 90"), (2027, "1 2 95"), (1970, "1 2 10"), (1970, "1 2 10")] {
            save(dir.path(), 1, year, content, 2);
        }
        assert_eq!(names(dir.path()), ["plant-1970-00000001-3.holm", "plant-1970-00000001-4.holm"]);
    }

    #[test]
    fn files_of_other_clusters_stay() {
        let dir = tempfile::tempdir().unwrap();
        for (name, content) in [
            ("plant-notes.holm", "1 1 1"),
            ("plant-b-2001-01-01T020000Z.holm", "1 1 1"),
            ("plant-2002-01-01T020000Z.holm", "2 1 1"),
            ("plant-2003-01-01T020000Z.holm", "another passphrase"),
        ] {
            fs::write(dir.path().join(name), content).unwrap();
        }
        save(dir.path(), 2, 2004, "2 1 2", 9);
        save(dir.path(), 1, 2005, "1 1 1", 1);
        assert_eq!(save(dir.path(), 1, 2006, "1 1 2", 1).len(), 1);
        let expected = [
            "plant-2002.holm",
            "plant-2003.holm",
            "plant-2004-00000002-1.holm",
            "plant-2006-00000001-2.holm",
            "plant-b-2001.holm",
            "plant-notes.holm",
        ];
        assert_eq!(names(dir.path()), expected);
    }

    #[test]
    fn unnumbered_backups_are_ordered_by_generation_and_revision() {
        let dir = tempfile::tempdir().unwrap();
        save(dir.path(), 1, 2027, "1 2 20", 9);
        for (year, content) in [(2099, "1 1 90"), (2026, "1 2 10"), (1970, "1 2 30")] {
            fs::write(dir.path().join(format!("plant-{year}-01-01T020000Z.holm")), content).unwrap();
        }
        save(dir.path(), 1, 2028, "1 2 40", 4);
        assert_eq!(
            names(dir.path())[..3],
            ["plant-1970.holm", "plant-2026.holm", "plant-2027-00000001-1.holm"]
        );
        save(dir.path(), 1, 2029, "1 2 50", 3);
        assert_eq!(
            names(dir.path()),
            ["plant-1970.holm", "plant-2028-00000001-2.holm", "plant-2029-00000001-3.holm"]
        );
    }

    #[test]
    fn damaged_backup_does_not_count() {
        let dir = tempfile::tempdir().unwrap();
        save(dir.path(), 1, 2001, "1 1 1", 2);
        save(dir.path(), 1, 2002, "truncated", 2);
        let warnings = save(dir.path(), 1, 2003, "1 1 3", 2);
        assert!(warnings[0].ends_with("-2.holm was not deleted and does not count for --keep: damaged"));
        assert_eq!(names(dir.path()).len(), 3);
        save(dir.path(), 1, 2004, "1 1 4", 2);
        assert_eq!(names(dir.path()), ["plant-2003-00000001-3.holm", "plant-2004-00000001-4.holm"]);
    }
}
