//! A local cluster with a directory for the test's files. Commands are typed as one line.

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;
use std::process::{Command, Output};

use nix::sched::{CloneFlags, setns};
use serde_json::Value;

use crate::dev::Dev;

pub struct Cluster {
    pub dev: Dev,
    pub dir: tempfile::TempDir,
    pub variables: Vec<(&'static str, String)>,
    /// The network namespace of its daemons and commands.
    pub namespace: Option<File>,
}

impl Cluster {
    /// A cluster before `holm dev up`.
    pub fn down() -> Option<Self> {
        Some(Self {
            dev: Dev::new()?,
            dir: tempfile::tempdir_in(holm_testing::short_temp_dir()).unwrap(),
            variables: Vec::new(),
            namespace: None,
        })
    }

    pub fn run(&self, line: &str) -> Output {
        let run = || {
            self.namespace.iter().for_each(|it| setns(it, CloneFlags::CLONE_NEWNET).unwrap());
            self.command(line).output().unwrap()
        };
        std::thread::scope(|scope| scope.spawn(run).join().unwrap())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// `@` stands for the test's directory.
    pub fn command(&self, line: &str) -> Command {
        let line = line.replace("@/", &format!("{}/", self.dir.path().display()));
        let mut command = self.dev.command(&line.split(' ').collect::<Vec<_>>(), &[]);
        command.envs(self.variables.clone());
        command
    }

    pub fn good(&self, line: &str) -> String {
        succeeded(line, self.run(line))
    }

    /// Closes the cluster, and sends further commands as root. Returns the variables for a new token with these options.
    pub fn close_with_token(&mut self, options: &str) -> Vec<(&'static str, String)> {
        let node = |key: &str| self.dev.nodes()[0][key].as_str().unwrap().to_owned();
        let (socket, address) =
            (format!("unix:{}/api.sock", node("run_dir")), format!("https://{}", node("api")));
        self.variables = vec![("HOLM_ENDPOINTS", socket)];
        self.good("access close");
        let login = self.good(&format!("access token create {options}")).trim().to_owned();
        vec![("HOLM_TOKEN", login), ("HOLM_ENDPOINTS", address)]
    }

    /// The warnings of a command that succeeds.
    pub fn warnings(&self, line: &str) -> String {
        let output = self.run(line);
        let warnings = String::from_utf8_lossy(&output.stderr).into_owned();
        succeeded(line, output);
        warnings
    }

    /// Runs the line with `holm vm create` in the output of an import.
    pub fn create_as_printed(&self, printed: &str) {
        for command in printed.lines().find(|line| line.contains("holm vm create")).unwrap().split("&&") {
            self.good(command.trim().strip_prefix("holm ").unwrap());
        }
    }

    pub fn bad(&self, line: &str, expected: &[&str]) {
        let output = self.run(line);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && expected.iter().all(|part| errors.contains(part)),
            "{line}: {errors}"
        );
    }

    pub fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.good(&format!("{line} -o json"))).unwrap()
    }

    pub fn list(&self, line: &str) -> Vec<Value> {
        let list = self.json(line);
        list.as_array().or(list["items"].as_array()).unwrap().clone()
    }

    pub fn data_dir(&self, node: &Value) -> PathBuf {
        self.dev.nodes().into_iter().find(|it| it["name"] == *node).unwrap()["data_dir"]
            .as_str()
            .unwrap()
            .into()
    }

    pub fn disk(&self, vm: &str) -> PathBuf {
        let vm = self.json(&format!("vm show {vm}"));
        self.data_dir(&vm["node"]).join("vms").join(vm["id"].as_str().unwrap()).join("root.img")
    }
}

pub fn succeeded(what: &str, output: Output) -> String {
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{what}: {text}{}", String::from_utf8_lossy(&output.stderr));
    text
}

/// Random bytes that an import takes for a raw disk.
pub fn noise(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    File::open("/dev/urandom").unwrap().read_exact(&mut bytes).unwrap();
    // The signatures of a script and of a partition table have only two bytes, so they would occur by chance.
    bytes.iter_mut().step_by(510).take(2).for_each(|byte| *byte = 1);
    bytes
}
