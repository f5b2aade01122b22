//! A MinIO server on loopback with the bucket `backups`, which has Object Lock and a default retention.

use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use base64::Engine;
use holm_harness::address;
use holm_testing::{Wait, skips_without};
use md5::Digest;
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};

pub const KEY: &str = "holm-key";
pub const SECRET: &str = "holm-secret";
pub const REGION: &str = "fr-par";
const VALID: Duration = Duration::from_secs(600);

pub struct Minio {
    pub address: SocketAddr,
    process: Child,
    bucket: Bucket,
    credentials: Credentials,
    _dir: tempfile::TempDir,
}

impl Minio {
    pub fn start(test: &str) -> Option<Self> {
        if skips_without(test, &["minio"]) {
            return None;
        }
        let dir = tempfile::tempdir().expect("there is a temporary directory");
        let address = address::pick(1).expect("there are free addresses")[0].api;
        let process = Command::new("minio")
            .args(["server", "--quiet", "--address", &address.to_string()])
            .arg(dir.path().join("data"))
            .env("HOME", dir.path())
            .envs([("MINIO_ROOT_USER", KEY), ("MINIO_ROOT_PASSWORD", SECRET), ("MINIO_SITE_REGION", REGION)])
            .envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("minio starts");
        let endpoint = format!("http://{address}").parse().expect("it is a URL");
        let bucket = Bucket::new(endpoint, UrlStyle::Path, "backups", REGION).expect("it is an HTTP URL");
        let minio = Self { address, process, bucket, credentials: Credentials::new(KEY, SECRET), _dir: dir };
        minio.make_bucket();
        minio.set_lock_mode("COMPLIANCE");
        Some(minio)
    }

    fn make_bucket(&self) {
        let lock = "x-amz-bucket-object-lock-enabled";
        let mut create = self.bucket.create_bucket(&self.credentials);
        create.headers_mut().insert(lock, "true");
        let mut wait = Wait::up_to(Duration::from_secs(120));
        while let Err(error) = direct().put(create.sign(VALID).as_str()).header(lock, "true").send_empty() {
            assert!(wait.pause(), "no bucket: {error}");
        }
    }

    /// Sets the mode of Object Lock for new objects. The key may bypass `GOVERNANCE`.
    pub fn set_lock_mode(&self, mode: &str) {
        let rule = format!(
            "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
            <Mode>{mode}</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
        );
        let mut configure = self.bucket.put_object(Some(&self.credentials), "");
        configure.query_mut().insert("object-lock", "");
        let checksum = base64::engine::general_purpose::STANDARD.encode(md5::Md5::digest(&rule));
        let request = direct().put(configure.sign(VALID).as_str()).header("content-md5", checksum);
        request.send(rule).expect("the bucket accepts a default retention");
    }

    /// The number of elements `tag` in the response to a GET of the bucket.
    pub fn count(&self, query: (&str, &str), tag: &str) -> usize {
        let mut list = self.bucket.get_object(Some(&self.credentials), "");
        list.query_mut().insert(query.0, query.1);
        let response = direct().get(list.sign(VALID).as_str()).call().expect("the bucket can be listed");
        response.into_body().read_to_string().expect("it is text").matches(tag).count()
    }
}

fn direct() -> ureq::Agent {
    ureq::Agent::config_builder().proxy(None).build().into()
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
