//! The real server of Network UPS Tools, with its driver `dummy-ups`. It needs root.

use std::fs;
use std::process::{Child, Command, Stdio};

use holm_testing::skips_without;

pub struct Ups {
    /// As in `holmd.toml`.
    pub name: String,
    dir: tempfile::TempDir,
    processes: Vec<Child>,
}

impl Ups {
    /// None if NUT is not installed.
    pub fn start(test: &str) -> Option<Self> {
        if skips_without(test, &["/lib/nut/dummy-ups", "/lib/nut/upsd", "/usr/bin/upsc"]) {
            return None;
        }
        let (dir, address) = (
            tempfile::tempdir().expect("the temporary directory is writable"),
            crate::address::pick(1).expect("a port is free")[0].api,
        );
        let driver = format!(
            "[ups]\ndriver = dummy-ups\nport = {}/ups.dev\nmode = dummy-loop\npollinterval = 1\n\
             [outlet]\ndriver = clone\nport = dummy-ups-ups\nload.off = load.off\nload.on = load.on\nload.status = outlet.1.status\npollinterval = 1\n",
            dir.path().display()
        );
        for (file, text) in [
            ("ups.conf", driver),
            ("upsd.conf", format!("LISTEN {} {}\n", address.ip(), address.port())),
            (
                "upsd.users",
                "[holm]\npassword = \"open sesame\"\nupsmon secondary\ninstcmds = all\n".to_owned(),
            ),
        ] {
            fs::write(dir.path().join(file), text).expect("the temporary directory is writable");
        }
        let mut ups = Self { name: format!("ups@{address}"), dir, processes: Vec::new() };
        ups.set("OL");
        ups.run("/lib/nut/dummy-ups", &["-a", "ups"]);
        ups.run("/lib/nut/upsd", &[]);
        Some(ups)
    }

    /// Adds a device that accepts `shutdown.return`, and returns its name. `dummy-ups` lists only `load.off`, and rejects it.
    pub fn start_outlet(&mut self) -> String {
        holm_testing::until_some("the first driver", || {
            self.dir.path().join("dummy-ups-ups").metadata().ok()
        });
        self.run("/lib/nut/clone", &["-a", "outlet"]);
        self.name.replacen("ups", "outlet", 1)
    }

    fn run(&mut self, program: &str, arguments: &[&str]) {
        let mut command = Command::new(program);
        command.args(arguments).args(["-u", "root", "-D"]).stdout(Stdio::null()).stderr(Stdio::null());
        command.envs(["NUT_CONFPATH", "NUT_STATEPATH", "NUT_ALTPIDPATH"].map(|name| (name, self.dir.path())));
        self.processes.push(command.spawn().expect("NUT starts"));
    }

    pub fn logins(&self) -> usize {
        let output = Command::new("/usr/bin/upsc").args(["-c", &self.name]).output().expect("upsc starts");
        String::from_utf8_lossy(&output.stdout).lines().count()
    }

    pub fn set(&self, status: &str) {
        fs::write(self.dir.path().join("next"), format!("ups.status: {status}\nTIMER 1\n"))
            .expect("the temporary directory is writable");
        fs::rename(self.dir.path().join("next"), self.dir.path().join("ups.dev"))
            .expect("the temporary directory is writable");
    }
}

impl Drop for Ups {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill().and_then(|()| process.wait());
        }
    }
}
