//! The baseline of a cold migration: `tar --sparse` through a TLS connection on loopback, followed by `sync`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::ensure;
use holm_harness::address;

use crate::bench::disks::elapsed_ms;
use crate::process;

/// Copies the file `$1` into the directory `out`, through the address `$2:$3`. Both programs get large buffers, because
/// their defaults would make the baseline slower.
const SCRIPT: &str = r#"
set -eo pipefail
socat -u -b 262144 "OPENSSL-LISTEN:$3,bind=$2,reuseaddr,accept-timeout=10,cert=cert.pem,key=key.pem,verify=0" - |
    tar -x -B -b 512 -f - -C out &
tar -c --sparse -b 512 -f - -C "${1%/*}" "${1##*/}" |
    socat -u -b 262144 - "OPENSSL:$2:$3,cafile=cert.pem,commonname=bench,retry=2000,interval=0.005"
wait $!
sync
"#;

pub struct TarPipe {
    dir: PathBuf,
}

impl TarPipe {
    /// A required program that is not installed.
    pub fn missing() -> Option<&'static str> {
        let probes = [("socat", "-V"), ("openssl", "version"), ("tar", "--version")];
        probes
            .into_iter()
            .find(|(program, option)| Command::new(program).arg(option).output().is_err())
            .map(|(program, _)| program)
    }

    /// Creates a certificate in `dir`, which also receives the copies.
    pub fn new(dir: &Path) -> anyhow::Result<Self> {
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -keyout key.pem -out cert.pem";
        let made = process::run(Command::new("openssl").args(request.split(' ')).current_dir(dir))?;
        ensure!(made.status.success(), "openssl did not create a certificate: {}", made.output);
        Ok(Self { dir: dir.to_owned() })
    }

    /// The milliseconds for one durable copy of `file`, which is then deleted.
    pub fn copy(&self, file: &Path) -> anyhow::Result<f64> {
        let (address, out) = (address::pick(1)?[0].peer, self.dir.join("out"));
        fs::create_dir(&out)?;
        let mut script = Command::new("bash");
        script
            .args(["-c", SCRIPT, "tar-pipe"])
            .arg(file)
            .args([address.ip().to_string(), address.port().to_string()]);
        let start = Instant::now();
        process::capture(script.current_dir(&self.dir))?;
        let took_ms = elapsed_ms(start);
        fs::remove_dir_all(out)?;
        Ok(took_ms)
    }
}
