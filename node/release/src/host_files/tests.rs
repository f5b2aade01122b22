use std::os::unix::fs::PermissionsExt;

use super::set::{STICK_SCRIPTS, STICK_UNITS, shipped_line, was_shipped};
use super::*;

const LAN: &str = "usr/local/lib/holm/lan";
const DAEMON: &str = "usr/lib/systemd/system/holmd.service";
const TIMER_LINK: &str = "etc/systemd/system/timers.target.wants/holm-host-files.timer";

/// A host from the stick, with the files of this release.
struct Host {
    root: tempfile::TempDir,
    installation: Installation,
}

impl Host {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let host = Self { installation: Installation::below(root.path().to_owned()), root };
        host.put("usr/local/lib/holm/install", "");
        host.put(DAEMON, "ExecStart=/usr/bin/holmd run");
        for (path, text) in Set::for_host(host.root.path()).files {
            host.put(path, &text);
        }
        host
    }

    fn put(&self, path: impl AsRef<Path>, text: &str) {
        let path = self.root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.root.path().join(path)).unwrap()
    }

    fn has(&self, path: &str) -> bool {
        self.root.path().join(path).exists()
    }

    /// Installs a later release in which every file ends with the release's number, and which has a new script.
    fn install(&self, release: &str, boot: &str, now_s: u64) -> Remainder {
        let mut set = Set::for_host(self.root.path());
        set.files.push(("usr/local/lib/holm/new".into(), String::new()));
        set.files.iter_mut().for_each(|(_, text)| text.push_str(release));
        let now = Circumstances { release: release.into(), boot: boot.into(), now_s, has_route: true };
        self.installation.install_host_files(&set, &now).unwrap()
    }

    fn guard(&self, boot: &str) -> usize {
        self.installation.restore_unproven_host_files(boot, 1_000).unwrap().len()
    }
}

#[test]
fn every_file_is_in_the_set_and_has_its_checksum() {
    let files = Vec::from_iter(UNITS.iter().chain(STICK_UNITS).chain(STICK_SCRIPTS));
    for (name, text) in &files {
        let line = shipped_line(Path::new(name), text);
        assert!(was_shipped(Path::new(name), text), "add this line to node/systemd/shipped.txt:\n{line}");
    }
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("systemd");
    for entry in [dir.join("stick"), dir].into_iter().flat_map(|dir| fs::read_dir(dir).unwrap()) {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let is_known = ["README.md", "shipped.txt", "stick"].contains(&name.as_str());
        assert!(is_known || files.iter().any(|(known, _)| *known == name), "add {name} to set.rs");
    }
}

#[test]
fn host_with_current_files_is_not_touched() {
    let host = Host::new();
    assert!(host.read(DAEMON).contains("ExecStart=/usr/bin/holmd run"));
    let now = Circumstances { release: "1.0.0".into(), boot: "a".into(), now_s: 0, has_route: true };
    let remainder = host.installation.install_host_files(&Set::for_host(host.root.path()), &now).unwrap();
    assert_eq!(remainder, Remainder::default());
    assert!(!host.has("opt/holm") && !host.has(TIMER_LINK));
}

#[test]
fn boot_without_contact_restores_the_set_until_the_next_day() {
    let host = Host::new();
    let before = host.read(LAN);
    assert_eq!(host.install("2.0.0", "first", 0), Remainder::default());
    assert!(
        host.read(LAN).ends_with("2.0.0") && host.read(DAEMON).ends_with("2.0.0") && host.has(TIMER_LINK)
    );
    assert_eq!(host.root.path().join(LAN).metadata().unwrap().permissions().mode() & 0o777, 0o755);
    assert_eq!(host.guard("first"), 0, "this boot does not use the files");

    assert_eq!(host.guard("second"), 21);
    assert_eq!(host.read(LAN), before);
    assert!(!host.has("usr/local/lib/holm/new") && !host.has(TIMER_LINK));
    assert_eq!(host.install("2.0.0", "second", 1_000 + RETRY_S - 1).restored.len(), 21);
    assert_eq!(host.read(LAN), before);
    assert_eq!(host.install("2.0.0", "second", 1_000 + RETRY_S), Remainder::default());
    assert!(host.read(LAN).ends_with("2.0.0"));
}

#[test]
fn corrected_release_does_not_wait_for_the_next_try() {
    let host = Host::new();
    host.install("2.0.0", "first", 0);
    host.guard("second");
    host.install("2.0.1", "second", 1_000);
    assert!(host.read(LAN).ends_with("2.0.1"));
}

#[test]
fn host_returns_to_the_last_set_that_has_booted() {
    let host = Host::new();
    host.install("2.0.0", "first", 0);
    host.installation.prove_host_files().unwrap();
    assert!(!host.has(TIMER_LINK));
    assert_eq!(host.guard("second"), 0);
    host.install("3.0.0", "second", 0);
    host.install("4.0.0", "second", 0);
    host.guard("third");
    assert!(host.read(LAN).ends_with("2.0.0"));
}

#[test]
fn downgrade_restores_the_set_and_a_failed_one_installs_it_again() {
    let host = Host::new();
    let before = host.read(DAEMON);
    host.install("2.0.0", "first", 0);
    host.installation.prove_host_files().unwrap();
    assert_eq!(host.installation.restore_host_files_for("2.0.1").unwrap().len(), 0);
    assert_eq!(host.installation.restore_host_files_for("1.0.0").unwrap().len(), 21);
    assert_eq!(host.read(DAEMON), before);
    host.install("2.0.0", "second", 0);
    assert!(host.read(DAEMON).ends_with("2.0.0"));
}

#[test]
fn edited_and_masked_files_are_neither_updated_nor_restored() {
    let host = Host::new();
    let edited = host.read(LAN) + "# mine\r\n";
    host.put(LAN, &edited);
    let mask = host.root.path().join("etc/systemd/system/holm-backup.timer");
    std::os::unix::fs::symlink("/dev/null", &mask).unwrap();
    assert_eq!(host.install("2.0.0", "first", 0).edited, [Path::new("/").join(LAN)]);
    host.put(DAEMON, "mine too");
    host.guard("second");
    assert_eq!((host.read(LAN), host.read(DAEMON).as_str()), (edited, "mine too"));
    assert!(mask.is_symlink());
}

#[test]
fn interrupted_installation_is_completed_and_keeps_the_previous_set() {
    let host = Host::new();
    let before = (host.read(LAN), host.read(DAEMON));
    host.install("2.0.0", "first", 0);
    host.put(LAN, &before.0);
    host.install("2.0.0", "second", 0);
    assert!(host.read(LAN).ends_with("2.0.0"));
    host.guard("second");
    assert_eq!((host.read(LAN), host.read(DAEMON)), before);
}
