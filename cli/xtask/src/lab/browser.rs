//! Runs the test in `node/web/e2e/lab` against the emulated host's web page. Chromium would be too slow inside that host.
//!
//! `in_browser` of `screens.sh` is the other side. In the shared folder, it reads `browser-port`, serves the page on that
//! port, writes `browser-link`, and waits for `browser-result`.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;

use super::tools;
use crate::{process, workspace};

const PLAYWRIGHT: &str = "node_modules/.bin/playwright";

#[derive(Debug)]
pub struct Browser {
    web: PathBuf,
    shared: PathBuf,
}

impl Browser {
    /// Gives `machine` a network that carries only connections from one port on our loopback address.
    ///
    /// # Errors
    /// When Chromium or Playwright is missing.
    pub fn connect(machine: &mut Command, shared: &Path) -> anyhow::Result<Self> {
        let web = workspace::root().join("node/web");
        ensure!(
            tools::find("chromium").is_some() && web.join(PLAYWRIGHT).exists(),
            "this proof needs a browser. Run `apt-get install chromium`, and `npm ci` in node/web"
        );
        let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
        fs::write(shared.join("browser-port"), port.to_string())?;
        machine.arg("-netdev").arg(format!("user,id=page,restrict=on,hostfwd=tcp:127.0.0.1:{port}-:{port}"));
        machine.args(["-device", "virtio-net-pci,netdev=page,romfile="]);
        Ok(Self { web, shared: shared.to_owned() })
    }

    /// Runs the test once the script has written its link. A failure goes to the script, which then saves its logs.
    ///
    /// # Errors
    /// When the shared folder cannot be used.
    pub fn run_if_requested(&self) -> anyhow::Result<()> {
        let (link, result) = (self.shared.join("browser-link"), self.shared.join("browser-result"));
        if !link.exists() || result.exists() {
            return Ok(());
        }
        let mut test = Command::new(self.web.join(PLAYWRIGHT));
        test.current_dir(&self.web).args(["test", "--config", "e2e/lab/playwright.config.ts", "--output"]);
        test.arg(self.shared.join("out/browser"));
        test.env("HOLM_LAB_LINK", fs::read_to_string(link)?.trim());
        test.env("HOLM_LAB_OUT", self.shared.join("out"));
        let text = process::show(&mut test).map_or_else(|error| error.to_string(), |()| "passed".to_owned());
        Ok(fs::write(result, text)?)
    }
}
