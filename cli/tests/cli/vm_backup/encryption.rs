//! The encryption of VM backups, their passphrase, and a timer from before both.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use holm_testing::{released, skip, skips_without};

use super::{Site, files};
use crate::dev::Dev;

const VARIABLE: &str = "HOLM_BACKUP_PASSPHRASE";
/// The command of `holm-vm-backup.service` in 0.7.0.
const TIMER: &str = "vm backup --all --all-projects --to ${PLACE} --keep 14";

fn walk(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { walk(&path) } else { vec![path] }).collect()
}

/// The files below `dir` that contain the guest's data, the user data or the image.
fn exposing(dir: impl AsRef<Path>) -> Vec<PathBuf> {
    let secrets: [&[u8]; 3] = [b"what the guest wrote", b"nginx", &[7; 64]];
    let exposes = |file: &PathBuf| {
        let bytes = fs::read(file).unwrap();
        secrets.iter().any(|secret| bytes.windows(secret.len()).any(|part| part == *secret))
    };
    walk(dir.as_ref()).into_iter().filter(exposes).collect()
}

/// Returns the standard output and the messages.
fn ended(output: Output, exit_code: i32) -> (String, String) {
    let [out, messages] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(output.status.code(), Some(exit_code), "{out}{messages}");
    (out.trim().to_owned(), messages)
}

impl Site {
    fn with_passphrase(&self, passphrase: &str, line: &str, exit_code: i32) -> (String, String) {
        ended(self.dev.holm_with(&Vec::from_iter(line.split(' ')), &[(VARIABLE, passphrase)]), exit_code)
    }

    /// Runs the timer's command without a terminal or the variable, through the program and arguments in `wrapper`.
    fn run_timer(&self, place: &str, wrapper: &[&str]) -> Output {
        let line = format!("{} -o name", TIMER.replace("${PLACE}", place));
        let holm = self.dev.command(&Vec::from_iter(line.split(' ')), &[]);
        let mut command = Command::new("setsid");
        command.arg("--wait").args(wrapper).arg(holm.get_program()).args(holm.get_args()).env_clear();
        command.envs(holm.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.env("PATH", "/usr/bin:/bin").env_remove(VARIABLE).output().unwrap()
    }
}

#[test]
fn files_show_nothing_and_open_only_with_their_passphrase() {
    let Some(site) = Site::new() else { return };
    let place = site.path("usb");
    fs::create_dir(&place).unwrap();
    let backup = format!("vm backup web --to {place} --keep 1 -o name");
    let (first, _) = site.with_passphrase("cafe\u{301}", &backup, 0);
    assert_eq!(exposing(&place), [] as [PathBuf; 0]);
    assert!(fs::metadata(format!("{first}/disk.raw.zst.age")).unwrap().len() < 100_000, "holes cost nothing");

    site.write_disk("web", "newer data");
    let (second, messages) = site.with_passphrase("another", &backup, 0);
    assert!(messages.contains("another passphrase") && Path::new(&first).exists(), "{messages}");
    let (_, refusal) = site.with_passphrase("caf\u{e9}", &format!("vm restore {place}/web --name copy"), 1);
    assert!(refusal.contains(&format!("the passphrase is wrong for the backup {second}")), "{refusal}");
    assert!(refusal.contains(&first), "{refusal}");
    assert_eq!(site.dev.good(&["vm", "list", "-o", "name"]), "web\n");

    let file = site.path("passphrase");
    fs::write(&file, "\u{feff}caf\u{e9}\r\n").unwrap();
    site.restore(&[&first, "--name", "copy", "--passphrase-file", &file]);
    site.assert_disk("copy", "what the guest wrote");
    site.with_passphrase("ignored", &format!("{backup} --passphrase-file {file}"), 0);
    assert_eq!([&first, &second].map(|folder| Path::new(folder).exists()), [false, true]);
    assert_eq!(walk(&Path::new(&place).join("images")).len(), 4, "each passphrase has one key and one image");
}

#[test]
fn timer_of_0_7_keeps_saving_and_fails_until_it_has_a_passphrase() {
    const TEST: &str = "the backup timer of 0.7.0";
    assert!(
        include_str!("../../../../node/systemd/holm-vm-backup.service").contains(&format!("holm {TIMER}\n"))
    );
    if skips_without(TEST, &["setsid", "unshare"]) {
        return;
    }
    if Path::new("/etc/holm/backup-passphrase").exists() {
        return skip(TEST, "this host has a passphrase");
    }
    let Some(mut dev) = Dev::new() else { return };
    let (current, programs) =
        (dev.holm.clone(), released::folder_of("0.7.0", "backups by the programs of 0.7.0"));
    dev.holm = programs.as_ref().map_or(current.clone(), |programs| programs.join("holm"));
    let mut site = Site::of(dev);
    let (place, empty) = (site.share(), site.path("empty"));
    let old = site.backup(&place, &[]);
    if programs.is_some() {
        site.dev.good(&["dev", "down", "--keep"]);
        site.dev.holm = current;
        site.dev.good(&["dev", "up"]);
    } else {
        files::make_plain(&old);
    }

    site.write_disk("web", "the first night");
    let (_, messages) = ended(site.run_timer(&place, &[]), 1);
    assert!(messages.contains("still written without encryption"), "{messages}");
    assert!(messages.contains("/etc/holm/backup-passphrase"), "{messages}");
    site.with_passphrase("", &format!("vm restore {place}/web --name first --off"), 0);
    site.assert_disk("first", "the first night");
    site.dev.good(&["vm", "delete", "first"]);

    fs::create_dir(&empty).unwrap();
    let (_, refusal) = ended(site.run_timer(&empty, &[]), 2);
    assert!(refusal.contains("no VM was saved") && walk(Path::new(&empty)).is_empty(), "{refusal}");

    site.write_disk("web", "what the guest wrote later");
    let unshare = ["unshare", "--map-root-user", "--mount"];
    let (etc, variable) = (site.path("etc"), format!("{VARIABLE}={}", files::PASSPHRASE));
    fs::create_dir_all(format!("{etc}/holm")).unwrap();
    fs::write(format!("{etc}/holm/backup-passphrase"), files::PASSPHRASE).unwrap();
    let with_file = [&unshare[..], &["sh", "-c", r#"mount --bind "$0" /etc && exec "$@""#, &etc]].concat();
    let can_mount =
        Command::new(with_file[0]).args(&with_file[1..]).arg("true").output().unwrap().status.success();
    if !can_mount {
        skip("the passphrase in /etc/holm", "user namespaces are not available");
    }
    let wrapper = if can_mount { with_file } else { vec!["env", &variable] };
    let (new, _) = ended(site.run_timer(&place, &wrapper), 0);
    assert_eq!(exposing(&new), [] as [PathBuf; 0]);
    let (_, refusal) = ended(site.run_timer(&place, &[]), 2);
    assert!(refusal.contains("no VM was saved"), "a lost passphrase brings no plain files back: {refusal}");
    site.with_passphrase("mistyped", &format!("vm restore {place}/web --name second"), 1);
    site.restore(&[&format!("{place}/web"), "--name", "second", "--off"]);
    site.assert_disk("second", "what the guest wrote later");
    site.restore(&[&old, "--name", "old", "--off"]);
    site.assert_disk("old", "what the guest wrote\0");
    site.backup(&place, &["--keep", "1"]);
    assert_eq!(exposing(format!("{place}/web")), [] as [PathBuf; 0], "--keep deletes the plain backups");
}
