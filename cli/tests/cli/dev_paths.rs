//! `holm dev` in directories whose paths are too long for Unix sockets.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::dev::Dev;

/// A cluster of one node in the default directory below a home directory, which is also `TMPDIR`.
struct Home {
    dev: Dev,
    path: PathBuf,
    _parent: TempDir,
}

impl Home {
    fn with_length(bytes: usize) -> Option<Self> {
        let dev = Dev::new()?;
        // The test's own `TMPDIR` may be longer than the whole path.
        let parent = tempfile::tempdir_in("/tmp").unwrap();
        let path = parent.path().join("h".repeat(bytes - parent.path().as_os_str().len() - 1));
        fs::create_dir(&path).unwrap();
        Some(Self { dev, path, _parent: parent })
    }

    fn run(&self, line: &str) -> Output {
        let args: Vec<&str> = line.split(' ').collect();
        let mut command = self.dev.command(&args, &[]);
        command.env_remove("HOLM_DEV_DIR").env("HOME", &self.path).env("TMPDIR", &self.path);
        command.output().unwrap()
    }

    fn good(&self, line: &str) {
        let output = self.run(line);
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    }

    fn dir(&self) -> PathBuf {
        self.path.join(".local/state/holm-dev")
    }

    fn record(&self) -> Value {
        serde_json::from_slice(&fs::read(self.dir().join("dev.json")).unwrap()).unwrap()
    }

    fn run_dir(&self) -> PathBuf {
        PathBuf::from(self.record()["nodes"][0]["run_dir"].as_str().unwrap())
    }

    fn assert_guest_sockets_fit(&self) {
        let name = "00000000-0000-0000-0000-000000000000/console.sock".replace('/', "-");
        let socket = self.run_dir().join(name);
        assert!(UnixListener::bind(&socket).is_ok(), "cannot listen on {}", socket.display());
    }

    fn assert_down_leaves_nothing(&self) {
        let run_dir = self.run_dir();
        self.good("dev down");
        assert_eq!((run_dir.exists(), self.dir().exists()), (false, false));
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        self.run("dev down");
    }
}

#[test]
fn guest_sockets_fit_below_any_home() {
    for bytes in [28, 29, 31, 240] {
        let Some(home) = Home::with_length(bytes) else { return };
        home.good("dev up --nodes 1");
        home.assert_guest_sockets_fit();
        home.assert_down_leaves_nothing();
    }
}

#[test]
fn long_run_directory_of_an_earlier_release_is_replaced() {
    let Some(home) = Home::with_length(31) else { return };
    home.good("dev up --nodes 1");
    home.good("dev down --keep");
    let (mut record, earlier) = (home.record(), home.dir().join("n1/run"));
    fs::rename(home.run_dir(), &earlier).unwrap();
    record["nodes"][0]["run_dir"] = json!(earlier);
    fs::write(home.dir().join("dev.json"), record.to_string()).unwrap();

    home.good("dev up");
    home.assert_guest_sockets_fit();
    home.assert_down_leaves_nothing();
}

#[test]
fn run_directory_is_kept_unless_its_name_is_taken() {
    let Some(home) = Home::with_length(32) else { return };
    home.good("dev up --nodes 1");
    let first = home.run_dir();
    home.good("dev down --keep");
    home.good("dev up");
    assert_eq!(home.run_dir(), first);

    home.good("dev down --keep");
    let other = home.path.join("other");
    fs::create_dir(&other).unwrap();
    fs::remove_dir_all(&first).unwrap();
    symlink(&other, &first).unwrap();
    home.good("dev up");
    assert_eq!(fs::read_dir(&other).unwrap().count(), 0);
    assert_eq!(fs::metadata(home.run_dir()).unwrap().permissions().mode() & 0o777, 0o700);
    home.assert_down_leaves_nothing();
    assert!(first.is_symlink());
}
