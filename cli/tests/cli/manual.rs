//! Runs the `sh run` blocks of the manual. Each page gets a new development cluster and runs as one shell script.
//! `docs/contributing.md` describes what a page can rely on.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Mutex;

use holm_manual::{CodeKind, Page};
use holm_testing::skip;
use tempfile::TempDir;

use crate::dev::Dev;

/// Pages mostly wait for their daemons, so several run at once.
const PAGES_AT_ONCE: usize = 3;
/// Ends a page that hangs.
const PAGE_LIMIT: &str = "600s";
const IMAGE_FILE: &str = "debian-13-genericcloud-amd64.qcow2";
const PUBLIC_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB anna\n";
/// Programs that pages may use besides the shell's usual tools.
const TOOLS: [&str; 3] = ["curl", "jq", "openssl"];

/// A block that runs, on the page's own cluster or on a second one.
struct Block<'a> {
    text: &'a str,
    is_in_cell: bool,
}

fn blocks(page: &Page) -> Vec<Block<'_>> {
    let blocks = page.code.iter().filter_map(|code| {
        let CodeKind::Block(marks) = &code.kind else { return None };
        match marks.join(" ").as_str() {
            "" => None,
            "run" => Some(Block { text: &code.text, is_in_cell: false }),
            "run cell" => Some(Block { text: &code.text, is_in_cell: true }),
            other => panic!("{}:{}: unknown mark `{other}`", page.path.display(), code.line),
        }
    });
    blocks.collect()
}

/// The clusters and the home directory of one page.
struct Site {
    cluster: Dev,
    cell: Dev,
    home: TempDir,
}

/// Starts simulated nodes. Returns the commands that select the cluster and give it a capacity that does not depend on
/// this machine.
fn start(cluster: &Dev, nodes: usize) -> String {
    cluster.good(&["dev", "up", "--nodes", &nodes.to_string(), "--hypervisor", "simulated"]);
    let mut script = select(cluster);
    for node in 1..=nodes {
        for (class, total) in [("VCPU", "16"), ("MEMORY_MB", "64G"), ("DISK_GB", "2T")] {
            script += &format!("holm node set-inventory n{node} {class} --total {total} --reserved 0\n");
        }
    }
    script
}

/// The command that sends later commands to the first node of `cluster`, as root there would.
fn select(cluster: &Dev) -> String {
    let run_dir = match cluster.nodes().first() {
        Some(node) => PathBuf::from(node["run_dir"].as_str().expect("a node has a run directory")),
        None => cluster.path().join("n1/run"),
    };
    format!("export HOLM_SOCKET={}/api.sock\n", run_dir.display())
}

impl Site {
    fn new() -> Option<Self> {
        let home = tempfile::tempdir().expect("there is a temporary directory");
        for folder in [".ssh", "mnt/backup", "media/usb"] {
            fs::create_dir_all(home.path().join(folder)).expect("the directory is writable");
        }
        fs::write(home.path().join(".ssh/id_ed25519.pub"), PUBLIC_KEY).expect("the directory is writable");
        // Simulated VMs never read their disk, and Holm recognises a format by its contents.
        fs::write(home.path().join(IMAGE_FILE), [1; 64 << 10]).expect("the directory is writable");
        Some(Self { cluster: Dev::new()?, cell: Dev::new()?, home })
    }

    /// Starts the clusters that the blocks need, and returns the script that runs them.
    fn prepare(&self, blocks: &[Block<'_>]) -> String {
        let mentions = |text: &str| blocks.iter().any(|block| block.text.contains(text));
        let mut script = "set -euxo pipefail\n".to_owned();
        if blocks.iter().any(|block| block.is_in_cell) {
            script += &start(&self.cell, 1);
        }
        if !mentions("holm dev up") {
            // One node is faster to start, and needs no elections.
            script += &start(&self.cluster, if mentions("node2") { 3 } else { 1 });
            if mentions("holm access") {
                script += "holm access close\n";
            }
            if !mentions("--name debian") {
                script +=
                    &format!("holm image import {IMAGE_FILE} --name debian --property holm:from_vm=false\n");
            }
        }
        for block in blocks {
            script += &select(if block.is_in_cell { &self.cell } else { &self.cluster });
            script += &self.localise(block.text);
        }
        script
    }

    /// Replaces the names, addresses and paths of the manual's example site with those of this one.
    fn localise(&self, text: &str) -> String {
        let nodes = self.cluster.nodes();
        let api = nodes.first().and_then(|node| node["api"].as_str()).unwrap_or_default();
        let replacements = [
            ("node1", "n1"),
            ("node2", "n2"),
            ("node3", "n3"),
            ("10.0.0.1:7460", api),
            ("/run/holm/api.sock", "$HOLM_SOCKET"),
            ("/mnt/", "$HOME/mnt/"),
            ("/media/", "$HOME/media/"),
            ("join TOKEN", "join \"$(grep -o '^holm-[^ ]*' \"$HOME/output\" | tail -n 1)\""),
        ];
        replacements.iter().fold(text.to_owned(), |text, (example, local)| text.replace(example, local))
    }

    /// Runs the script. Returns its status and its output, in which each command precedes the lines that it printed.
    fn run(&self, script: &str) -> (ExitStatus, String) {
        let output = self.home.path().join("output");
        let file = File::create(&output).expect("the directory is writable");
        let programs = self.cluster.holm.parent().expect("a program is in a directory");
        let status = Command::new("timeout")
            .args([PAGE_LIMIT, "bash", "-c", script])
            .current_dir(self.home.path())
            .env_clear()
            .env("PATH", format!("{}:/usr/bin:/bin", programs.display()))
            .env("HOME", self.home.path())
            .env("HOLMD_SIMULATE_DISKS", "true")
            .env("HOLMD_NETWORKS", "false")
            .env("HOLM_DEV_DIR", self.cluster.path())
            .env("HOLM_DEV_FIRST_PORT", self.cluster.first_port.to_string())
            .env("HOLM_BACKUP_PASSPHRASE", "a passphrase for the manual")
            .stdin(Stdio::null())
            .stdout(file.try_clone().expect("a file can be shared"))
            .stderr(file)
            .status()
            .expect("bash is installed");
        let printed = fs::read(output).expect("the file was created above");
        (status, String::from_utf8_lossy(&printed).into_owned())
    }
}

fn run_page(page: &Page) -> Result<(), String> {
    let blocks = blocks(page);
    let is_missing = |tool: &&str| {
        let is_used = blocks.iter().any(|block| block.text.contains(&format!("{tool} ")));
        is_used && !Path::new("/usr/bin").join(tool).exists()
    };
    if let Some(tool) = TOOLS.into_iter().find(is_missing) {
        skip(page.path.display(), format!("{tool} is not installed"));
        return Ok(());
    }
    let Some(site) = Site::new() else { return Ok(()) };
    let (status, output) = site.run(&site.prepare(&blocks));
    let report = format!("{}: {status}\n{output}", page.path.display());
    if !status.success() {
        return Err(report);
    }
    println!("{report}");
    Ok(())
}

#[test]
fn manual_examples_run_on_a_development_cluster() {
    let mut pages: Vec<Page> = Page::all().into_iter().filter(|page| !blocks(page).is_empty()).collect();
    assert!(pages.len() >= 10, "only {} pages have blocks that run", pages.len());
    if let Ok(only) = std::env::var("HOLM_MANUAL_PAGE") {
        pages.retain(|page| page.path.ends_with(&only));
        assert!(!pages.is_empty(), "HOLM_MANUAL_PAGE: no page {only} has blocks that run");
    }
    let queue = Mutex::new(pages.iter());
    let next = || queue.lock().expect("taking a page does not panic").next();
    let work = || std::iter::from_fn(next).filter_map(|page| run_page(page).err()).collect::<Vec<_>>();
    let failures: Vec<String> = std::thread::scope(|scope| {
        // A thread with a name waits for its daemon slots, as a test does.
        let spawn =
            |_| std::thread::Builder::new().name("manual page".into()).spawn_scoped(scope, work).unwrap();
        let workers: Vec<_> = (0..PAGES_AT_ONCE).map(spawn).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("clusters start")).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}
