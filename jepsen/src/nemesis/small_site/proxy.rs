//! A real HTTP proxy on the site's router. Like Debian's defaults, both allow `CONNECT` only to port 443.

use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::harness::netns::{Network, in_namespace};
use crate::history::small_site::Fault;

const SQUID: &str = "http_port 3128\nacl tls port 443\nhttp_access allow CONNECT tls\nhttp_access deny all\npid_filename none\n\
     access_log none\ncache_log /dev/null\npinger_enable off\nvisible_hostname router\ndns_nameservers 127.0.0.1\n";
const TINYPROXY: &str = "Port 3128\nTimeout 600\nMaxClients 100\nConnectPort 443\nBasicAuth shop secret\n";
const START_LIMIT: Duration = Duration::from_secs(60);

pub struct Proxy {
    pub url: String,
    process: Child,
}

impl Proxy {
    pub fn start(fault: Fault, network: &Network, dir: &Path) -> Result<Self> {
        let (program, options, settings, login) = match fault {
            Fault::Squid => ("squid", ["-N", "-f"], SQUID, ""),
            _ => ("tinyproxy", ["-d", "-c"], TINYPROXY, "shop:secret@"),
        };
        let (router, file) = (network.clients(), dir.join("proxy.conf"));
        std::fs::write(&file, settings)?;
        let mut command = network.command(router, program);
        let process = command
            .args(options)
            .arg(file)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .context(program)?;
        let (address, began) = (network.address(router), Instant::now());
        let mut proxy = Self { url: format!("http://{login}{address}:3128"), process };
        while in_namespace(network.path(router), move || Ok(TcpStream::connect((address, 3128))?)).is_err() {
            ensure!(
                proxy.process.try_wait()?.is_none() && began.elapsed() < START_LIMIT,
                "{program} does not start. Is it installed?"
            );
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(proxy)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}
