//! A cluster that sends its alerts to a webhook and by email, and the steps that cause and cure its problems.

use std::fs;
use std::process::Command;
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use holm_api::AlertState::{Firing, Resolved};
use holm_api::check::{Finding, HealthProblem, Level};
use holm_harness::ups::Ups;
use holm_testing::{send_signal, skip, until_some};
use nix::sys::signal::Signal;

use crate::alerts::receivers::{Hook, MailServer};
use crate::cluster::{Cluster, succeeded};

/// The kind, the headline, and whether it fails the check.
type Expected = (&'static str, &'static str, bool);

/// The messages of these kinds are more precise than the headline, and replace it.
const OWN_WORDS: [&str; 6] = [
    "alerts-failing",
    "certificate-expired",
    "certificate-expiring",
    "disk-missing",
    "disk-unrecorded",
    "vm-impaired",
];

fn first_clause(text: &str) -> &str {
    text.split([':', '.']).next().unwrap()
}

pub struct Case {
    pub cause: &'static [Step],
    pub problems: &'static [Expected],
    pub cure: &'static [Step],
}

pub enum Step {
    /// `REFUSING` stands for a webhook that accepts nothing.
    Holm(&'static str),
    /// A command that fails. `TAKEN` stands for a port that is in use.
    Try(&'static str),
    /// Writes `web.pem` with a key and a certificate that expires in this many seconds.
    Certificate(u64),
    InCell(&'static str),
    /// `n1` is the data directory of that node.
    Shell(&'static str),
    /// Restarts `n1` with this section. `UPS` stands for the name of the UPS.
    Settings(&'static str),
    Ups(&'static str),
    Kill(usize),
    KillInCell(usize),
    Start,
}

pub struct Site {
    pub cluster: Cluster,
    cell: Option<Cluster>,
    ups: Option<Ups>,
    pub hook: Hook,
    refusing: Hook,
    mail: MailServer,
}

fn cluster(nodes: u8) -> Option<Cluster> {
    let mut cluster = Cluster::down()?;
    cluster.variables.push(("HOLMD_TASK_PATIENCE", "1s".to_owned()));
    cluster.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    fs::write(cluster.path("debian.raw"), vec![7; 1 << 20]).unwrap();
    cluster.good("image import @/debian.raw");
    Some(cluster)
}

/// In UTF-16, as PowerShell saves it.
fn certificate(seconds: u64) -> Vec<u8> {
    let key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).unwrap();
    params.not_after = (SystemTime::now() + Duration::from_secs(seconds)).into();
    let certificate = params.self_signed(&key).unwrap().der().to_vec();
    let blocks = [("PRIVATE KEY", key.serialize_der()), ("CERTIFICATE", certificate)].map(|(label, der)| {
        format!("\u{feff}-----BEGIN {label}-----\r\n{}\r\n-----END {label}-----", BASE64_STANDARD.encode(der))
    });
    blocks.concat().encode_utf16().flat_map(u16::to_le_bytes).collect()
}

impl Site {
    pub fn new(test: &str, nodes: u8) -> Option<Self> {
        let (mail, cluster, hook, refusing) =
            (MailServer::start(test)?, cluster(nodes)?, Hook::start(), Hook::start());
        refusing.respond_with(503);
        fs::create_dir(cluster.path("nas")).unwrap();
        std::os::unix::fs::symlink(cluster.data_dir(&"n1".into()), cluster.path("n1")).unwrap();
        cluster.good("alert policy set --delay 0 --group 0 --disk-percent 100");
        cluster.good(&format!("alert target create hook --webhook {}", hook.url()));
        cluster.good(&format!("alert target create mail --email a@example.com --smtp {}", mail.address));
        Some(Self { cluster, cell: None, ups: None, hook, refusing, mail })
    }

    pub fn with_cell(self) -> Option<Self> {
        self.with_cell_of(1)
    }

    pub fn with_cell_of(self, nodes: u8) -> Option<Self> {
        let cell = cluster(nodes)?;
        cell.good(&format!("cell join {} --name berlin", self.cluster.good("cell token create").trim()));
        Some(Self { cell: Some(cell), ..self })
    }

    pub fn with_ups(self) -> Option<Self> {
        if !nix::unistd::geteuid().is_root() {
            skip("problems of the power", "needs root");
            return None;
        }
        Some(Self { ups: Some(Ups::start("problems of the power")?), ..self })
    }

    pub fn follow(&self, cases: &[Case]) {
        for case in cases {
            self.perform(case.cause);
            let listed: Vec<_> = case.problems.iter().map(|expected| self.until_listed(*expected)).collect();
            let table = String::from_utf8(self.cluster.run("check").stdout).unwrap();
            for it in &listed {
                let has_own_words = OWN_WORDS.contains(&it.kind.as_str());
                let opening = if has_own_words { first_clause(&it.message) } else { it.headline.as_str() };
                assert!(table.contains(opening), "{opening}: {table}");
                let alert = self.hook.wait(&it.kind, &it.name, Firing).1;
                assert_eq!(alert.headline, it.headline);
                self.mail.wait(&[if has_own_words { first_clause(&alert.message) } else { opening }]);
                let advised = self.cluster.run(&it.action.command[1..].join(" "));
                assert!(advised.status.success() || it.kind == "no-quorum", "{it:?}: {advised:?}");
            }
            self.perform(case.cure);
            for it in &listed {
                let alert = self.hook.wait(&it.kind, &it.name, Resolved).1;
                let resolved = format!("RESOLVED: {}", alert.resolution.unwrap());
                self.mail.wait(&[&resolved, &format!("The alert was: {}", first_clause(&alert.message))]);
                until_some("the end in the check", || self.check(&it.headline).0.is_none().then_some(()));
            }
        }
    }

    pub fn until_listed(&self, (kind, headline, fails): Expected) -> HealthProblem {
        let (finding, code) = until_some(headline, || {
            let (finding, code) = self.check(headline);
            finding.zip(code)
        });
        let problem = finding.problem.unwrap();
        assert_eq!((problem.kind.as_str(), finding.level == Level::Wrong), (kind, fails));
        // The cause follows the first colon.
        let plain = finding.message.replace('`', "");
        let cause = plain.split_once(": ").map_or("", |(_, rest)| first_clause(rest));
        let subject: Vec<&str> = headline.split(' ').take(2).collect();
        let words: Vec<&str> = cause.split(' ').collect();
        assert!(words[0] != problem.name && !words.windows(2).any(|pair| pair == subject), "{plain}");
        assert!(!fails || code == 1, "the check exits with {code} for {kind}");
        problem
    }

    /// The finding with this headline, and the exit code.
    fn check(&self, headline: &str) -> (Option<Finding>, Option<i32>) {
        let output = self.cluster.run("check -o json");
        let findings: Vec<Finding> = serde_json::from_slice(&output.stdout).unwrap();
        (
            findings.into_iter().find(|it| it.problem.as_ref().is_some_and(|it| it.headline == headline)),
            output.status.code(),
        )
    }

    pub fn perform(&self, steps: &[Step]) {
        let cluster = &self.cluster;
        for step in steps {
            match step {
                Step::Holm(line) => drop(cluster.good(&line.replace("REFUSING", &self.refusing.url()))),
                Step::Try(line) => {
                    let taken = self.hook.address.port().to_string();
                    cluster.bad(&line.replace("TAKEN", &taken), &[]);
                }
                Step::Certificate(seconds) => {
                    fs::write(cluster.path("web.pem"), certificate(*seconds)).unwrap()
                }
                Step::InCell(line) => drop(self.cell.as_ref().unwrap().good(line)),
                Step::Shell(script) => drop(succeeded(
                    script,
                    Command::new("sh").args(["-ec", script]).current_dir(cluster.path("")).output().unwrap(),
                )),
                Step::Settings(section) => {
                    let (file, section) = (
                        cluster.path("n1/holmd.toml"),
                        section.replace("UPS", &self.ups.as_ref().unwrap().name),
                    );
                    let before = fs::read_to_string(&file).unwrap();
                    fs::write(file, format!("{}\n{section}\n", before.split("[ups]").next().unwrap()))
                        .unwrap();
                    self.perform(&[Step::Kill(1), Step::Start]);
                }
                Step::Ups(status) => self.ups.as_ref().unwrap().set(status),
                Step::Kill(node) => send_signal(cluster.dev.pid(node - 1), Signal::SIGKILL),
                Step::KillInCell(node) => {
                    send_signal(self.cell.as_ref().unwrap().dev.pid(node - 1), Signal::SIGKILL)
                }
                Step::Start => drop(cluster.good("dev up")),
            }
        }
    }
}
