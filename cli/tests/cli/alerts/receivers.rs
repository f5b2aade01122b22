//! An HTTP receiver and an SMTP server on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};

use holm_api::{Alert, AlertNotice, AlertState};
use holm_harness::address;
use holm_testing::{skip, until_some};
use tempfile::TempDir;

/// Debian's own interpreter, which has the package `python3-aiosmtpd`.
const PYTHON: &str = "/usr/bin/python3";

/// Stores the head and the body of each request that it accepts.
#[derive(Clone)]
pub struct Hook {
    pub address: SocketAddr,
    status: Arc<AtomicU16>,
    accepted: Arc<Mutex<Vec<(String, AlertNotice)>>>,
}

impl Hook {
    pub fn start() -> Self {
        Self::on(TcpListener::bind("127.0.0.1:0").unwrap())
    }

    pub fn on(listener: TcpListener) -> Self {
        let status = Arc::new(AtomicU16::new(200));
        let hook = Self { address: listener.local_addr().unwrap(), status, accepted: Arc::default() };
        let server = hook.clone();
        std::thread::spawn(move || {
            listener.incoming().flatten().for_each(|stream| drop(server.serve(&stream)))
        });
        hook
    }

    fn serve(&self, mut stream: &TcpStream) -> std::io::Result<()> {
        let (mut reader, mut head) = (BufReader::new(stream), String::new());
        while reader.read_line(&mut head)? > 2 {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut body)?;
        let status = self.status.load(Ordering::SeqCst);
        if status == 200 {
            self.accepted.lock().unwrap().push((head, serde_json::from_slice(&body)?));
        }
        write!(
            stream,
            "HTTP/1.1 {status} X\r\nLocation: /other\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
        )
    }

    pub fn url(&self) -> String {
        format!("http://{}/hook/s3cret", self.address)
    }

    pub fn respond_with(&self, status: u16) {
        self.status.store(status, Ordering::SeqCst);
    }

    pub fn heads(&self) -> Vec<String> {
        self.accepted.lock().unwrap().iter().map(|(head, _)| head.clone()).collect()
    }

    /// The received alerts of this kind, oldest first.
    pub fn alerts(&self, kind: &str) -> Vec<Alert> {
        let accepted = self.accepted.lock().unwrap();
        accepted.iter().flat_map(|(_, notice)| &notice.alerts).filter(|it| it.kind == kind).cloned().collect()
    }

    /// Waits for an alert whose message contains `text`.
    #[track_caller]
    pub fn wait_for_text(&self, text: &str) {
        until_some(text, || {
            let accepted = self.accepted.lock().unwrap();
            accepted
                .iter()
                .flat_map(|(_, notice)| &notice.alerts)
                .any(|it| it.message.contains(text))
                .then_some(())
        });
    }

    /// Waits for the first message that has this alert.
    #[track_caller]
    pub fn wait(&self, kind: &str, name: &str, state: AlertState) -> (AlertNotice, Alert) {
        until_some(&format!("{kind} of {name} {state}"), || {
            self.accepted.lock().unwrap().iter().find_map(|(_, notice)| {
                let alert = notice
                    .alerts
                    .iter()
                    .find(|it| it.kind == kind && it.name == name && it.state == state)?;
                Some((notice.clone(), alert.clone()))
            })
        })
    }
}

/// aiosmtpd, which stores each email in a Maildir.
pub struct MailServer {
    pub address: SocketAddr,
    dir: TempDir,
    process: Child,
}

impl MailServer {
    pub fn start(test: &str) -> Option<Self> {
        let import = Command::new(PYTHON).args(["-c", "import aiosmtpd"]).output();
        if !import.is_ok_and(|import| import.status.success()) {
            skip(test, "python3-aiosmtpd is not installed");
            return None;
        }
        let (address, dir) = (address::pick(1).unwrap()[0].api, tempfile::tempdir().unwrap());
        let mut command = Command::new(PYTHON);
        command.args(["-m", "aiosmtpd", "-n", "-l", &address.to_string(), "-c", "aiosmtpd.handlers.Mailbox"]);
        let process = command.arg(dir.path().join("mail")).stdin(Stdio::null()).spawn().unwrap();
        let server = Self { address, dir, process };
        until_some("the SMTP server", || TcpStream::connect(address).ok());
        Some(server)
    }

    /// Waits for an email that contains all `parts`, and returns it without its transfer encoding.
    #[track_caller]
    pub fn wait(&self, parts: &[&str]) -> String {
        until_some(&format!("an email with {parts:?}"), || {
            let files = std::fs::read_dir(self.dir.path().join("mail/new")).ok()?.flatten();
            let texts = files.filter_map(|file| std::fs::read_to_string(file.path()).ok());
            let mut texts = texts.map(|text| text.replace("=\n", "").replace("=3D", "=").replace("\n ", " "));
            texts.find(|text| parts.iter().all(|part| text.contains(part)))
        })
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        drop((self.process.kill(), self.process.wait()));
    }
}
