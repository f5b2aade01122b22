//! Commands that take several steps, on a real daemon: each is killed before its first step, the second and so on, until it
//! survives, and is typed once more each time.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Output};

use holm_harness::Steps;
use holm_testing::Sweep;

use crate::dev::Dev;

/// Fewer steps than either command has.
const FEWEST: u32 = 3;

/// The machine of an operator.
struct Desk<'a> {
    dev: &'a Dev,
    home: &'a Path,
    steps: Steps,
}

impl Desk<'_> {
    /// Runs `holm`, and kills it before `step`, or not at all before step 0.
    fn holm(&self, args: &[&str], endpoint: Option<&str>, step: u32) -> Output {
        let mut command = Command::new(&self.dev.holm);
        // Each try has a name of its own: else each would need one step more than the last, to find a name that is free.
        command.args(args).env_clear().env("HOME", self.home).env("USER", format!("anna-{step}"));
        command.envs(endpoint.map(|endpoint| ("HOLM_ENDPOINTS", endpoint)));
        self.steps.apply(&mut command);
        self.steps.kill_before(step).expect("steps are counted");
        command.output().expect("holm can be started")
    }

    /// Runs a command that is killed before `step`, and once more if it had so many. Whether it had.
    fn finish(&self, args: &[&str], endpoint: Option<&str>, step: u32) -> bool {
        let succeed = |output: Output, args: &[&str]| {
            let errors = String::from_utf8_lossy(&output.stderr);
            assert!(output.status.success(), "step {step}, {args:?}: {errors}");
        };
        let first = self.holm(args, endpoint, step);
        let is_killed = first.status.signal() == Some(9);
        let finished = if is_killed { self.holm(args, endpoint, 0) } else { first };
        succeed(finished, args);
        succeed(self.holm(&["whoami"], None, 0), &["whoami"]);
        is_killed
    }
}

/// Opens a closed cluster through the Unix socket of a node.
fn open(socket: &Path) {
    let mut stream = UnixStream::connect(socket).expect("the daemon listens");
    let body = r#"{"mode":"open"}"#;
    let head =
        "PUT /v1/access HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Type: application/json\r\n";
    write!(stream, "{head}Content-Length: {}\r\n\r\n{body}", body.len()).expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("it answers");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

#[tokio::test]
#[ignore = "slow: repeats a change with a kill at each step"]
async fn closing_a_cluster_and_replacing_its_keys_are_finished_by_typing_the_killed_command_again() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let node = dev.nodes().remove(0);
    let text = |field: &str| node[field].as_str().expect("dev.json has it").to_owned();
    let (api, socket) = (text("api"), Path::new(&text("run_dir")).join("api.sock"));
    let home = tempfile::tempdir().expect("there is a temporary directory");
    let steps = Steps::new(home.path()).expect("a C compiler is there");
    let desk = Desk { dev: &dev, home: home.path(), steps };

    let close = async |step| {
        let was_killed = desk.finish(&["access", "close"], Some(&api), step);
        if was_killed {
            open(&socket);
            std::fs::remove_dir_all(home.path().join(".config")).expect("the operator was logged in");
        }
        was_killed
    };
    Sweep::of_at_least(FEWEST).run(close).await;
    Sweep::of_at_least(FEWEST).run(async |step| desk.finish(&["access", "rotate"], None, step)).await;
    // So that `holm dev down` needs no login.
    open(&socket);
}
