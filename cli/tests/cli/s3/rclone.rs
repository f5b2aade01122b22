//! `rclone serve s3` on loopback, with the bucket `backups` and the same credentials as MinIO.

use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};

use holm_harness::address;
use holm_testing::{skip, until_some};

use super::minio::{KEY, SECRET};

pub struct Rclone {
    pub address: SocketAddr,
    process: Child,
    _dir: tempfile::TempDir,
}

impl Rclone {
    pub fn start(test: &str) -> Option<Self> {
        let help = Command::new("rclone").args(["serve", "s3", "--help"]).output();
        if !help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains("--auth-key")) {
            skip(test, "rclone with an S3 server is not installed");
            return None;
        }
        let dir = tempfile::tempdir().expect("there is a temporary directory");
        std::fs::create_dir_all(dir.path().join("data/backups")).expect("the directory is writable");
        let address = address::pick(1).expect("there are free addresses")[0].api;
        let process = Command::new("rclone")
            .args(["serve", "s3", "--addr", &address.to_string(), "--auth-key", &format!("{KEY},{SECRET}")])
            .arg(dir.path().join("data"))
            .env("HOME", dir.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("rclone starts");
        let rclone = Self { address, process, _dir: dir };
        until_some("rclone listens", || TcpStream::connect(address).ok());
        Some(rclone)
    }
}

impl Drop for Rclone {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
