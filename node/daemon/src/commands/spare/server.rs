//! Serves the requests of the node that knows the spare's code, one connection at a time.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use futures::StreamExt;
use holm_api::spare::SpareState;
use holm_node_base::host::release::run_check;
use holm_node_base::spare::discovery::{self, Announcement};
use holm_node_base::spare::{HANDSHAKE_TIMEOUT, REQUEST_TIMEOUT, Reply, Request, receive, send};
use holm_release::{Installation, archive, launch};
use holm_trust::pairing::PairingCode;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::timeout;
use tokio_rustls::TlsStream;

use super::record::{Order, has_node, save};
use crate::commands::output::print;

const HANDSHAKES_MAX: usize = 64;
const CHECK_TIMEOUT: Duration = Duration::from_secs(120);
/// How often the spare checks whether somebody has made the host a node by hand.
const PERIOD: Duration = Duration::from_secs(1);

pub struct Server<'a> {
    tcp: TcpListener,
    udp: UdpSocket,
    code: PairingCode,
    data_dir: &'a Path,
    version: &'static str,
    announcement: RefCell<Announcement>,
}

impl<'a> Server<'a> {
    pub async fn bind(
        address: SocketAddr,
        code: PairingCode,
        data_dir: &'a Path,
        version: &'static str,
    ) -> Result<Self> {
        let busy = || {
            format!(
                "cannot listen on {address}. If the spare is running already, `holmd spare --start` prints its code"
            )
        };
        let (tcp, udp) = (
            TcpListener::bind(address).await.with_context(busy)?,
            UdpSocket::bind(address).await.with_context(busy)?,
        );
        let announcement = RefCell::new(Announcement {
            id: code.id(),
            host_name: nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned(),
            release: launch::running_release(),
            memory_mib: holm_vmm::host::memory_mib().context("cannot read the size of the memory")?,
            ..Announcement::default()
        });
        Ok(Self { tcp, udp, code, data_dir, version, announcement })
    }

    /// The `holmd` of an unpacked release, or this program.
    pub fn program_of(release: Option<&str>, version: &str) -> Command {
        match release {
            Some(release) => {
                launch::command(&Installation::any(), release, archive::DAEMON, &packaged(version))
            }
            None => Command::new(std::env::current_exe().unwrap_or_else(|_| archive::DAEMON.into())),
        }
    }

    /// Returns when the host is a node. After an adoption, the result is the program for its daemon.
    pub async fn run(&self, interrupted: Option<Order>) -> Result<Option<Command>> {
        let announce = discovery::announce(&self.udp, || self.announcement.borrow().clone());
        tokio::select! {
            () = announce => bail!("the spare has stopped announcing itself"),
            joined = self.serve(interrupted) => Ok(joined),
        }
    }

    async fn serve(&self, mut interrupted: Option<Order>) -> Option<Command> {
        let accepted = futures::stream::repeat(()).then(|()| self.tcp.accept());
        let handshakes = accepted
            .map(|accepted| async { timeout(HANDSHAKE_TIMEOUT, self.code.accept(accepted?.0)).await? });
        let mut connections = std::pin::pin!(handshakes.buffer_unordered(HANDSHAKES_MAX));
        while !has_node(self.data_dir) {
            let order = match interrupted.take() {
                Some(order) => order,
                None => {
                    let Ok(Some(Ok(stream))) = timeout(PERIOD, connections.next()).await else { continue };
                    let Some(order) = self.converse(stream).await else { continue };
                    order
                }
            };
            self.show(SpareState::Joining, "preparing the node");
            match self.join(&order).await {
                // The node may exist although a later step of the command has failed.
                _ if has_node(self.data_dir) => return Some(self.program(order.release.as_ref())),
                Ok(()) => self.show(SpareState::Failed, "`holmd join` has ended without creating a node"),
                Err(error) => self.show(SpareState::Failed, &format!("{error:#}")),
            }
            // An order that has failed before its request to the cluster must not act after a later boot.
            if !holm_raft::join::is_under_way(self.data_dir)
                && let Err(error) = save(self.data_dir, &self.code, None)
            {
                print(&format!("Warning: {error:#}"));
            }
        }
        None
    }

    fn program(&self, release: Option<&String>) -> Command {
        Self::program_of(release.map(String::as_str), self.version)
    }

    fn show(&self, state: SpareState, message: &str) {
        print(message);
        let mut announcement = self.announcement.borrow_mut();
        (announcement.state, announcement.message) = (state, message.to_owned());
    }

    /// None if the connection ends without an order to join.
    async fn converse(&self, mut stream: TlsStream<TcpStream>) -> Option<Order> {
        let mut release = None;
        loop {
            let reply: Reply = match timeout(REQUEST_TIMEOUT, receive(&mut stream)).await.ok()?.ok()? {
                Request::Install { size_bytes, signature, keys, replace_keys } => {
                    let installed =
                        self.install(&mut stream, size_bytes, &signature, keys, replace_keys).await;
                    release = installed.as_ref().ok().cloned();
                    installed.map_err(|error| format!("{error:#}"))
                }
                Request::Check { input } => {
                    let mut check = self.program(release.as_ref());
                    check.args(["check-spare", "--data-dir"]).arg(self.data_dir);
                    let output = run_check(check, input.as_bytes(), CHECK_TIMEOUT).await;
                    output
                        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
                        .map_err(|why| format!("its check has failed: {why}"))
                }
                Request::Join { arguments, input, keys } => {
                    self.show(SpareState::Joining, "An administrator has adopted this spare.");
                    // The order stands even if the node does not hear this reply.
                    _ = send(&mut stream, &Reply::Ok(String::new())).await;
                    return Some(Order { arguments, input, keys, release });
                }
            };
            send(&mut stream, &reply).await.ok()?;
        }
    }

    async fn install(
        &self,
        stream: &mut TlsStream<TcpStream>,
        size_bytes: u64,
        signature: &str,
        offered: Vec<String>,
        replace_keys: bool,
    ) -> Result<String> {
        ensure!(size_bytes <= archive::UNPACKED_BYTES_MAX, "the archive is too large");
        let (path, mut content) = (self.data_dir.join("release.tmp"), stream.take(size_bytes));
        let work = async {
            let received = async {
                let mut file = tokio::fs::File::create(&path).await?;
                tokio::io::copy(&mut content, &mut file).await?;
                file.flush().await
            };
            let received = received.await;
            // The node reads the reply only after it has sent everything.
            tokio::io::copy(&mut content, &mut tokio::io::sink()).await?;
            received.with_context(|| format!("cannot write {}", path.display()))
        };
        let staged = timeout(REQUEST_TIMEOUT, work)
            .await
            .map_err(|_| anyhow!("the transfer took too long"))
            .flatten()
            .and_then(|()| {
                let installation = Installation::find().context(
                    "holmd does not run from /usr/bin or /usr/local/bin. Install the Holm package",
                )?;
                let mut keys = installation.keys()?;
                if replace_keys || keys.keys.is_empty() {
                    keys.keys = offered;
                }
                Ok(installation.stage(&path, signature, &keys)?.version)
            });
        // The next transfer overwrites a file that stays.
        _ = std::fs::remove_file(&path);
        staged
    }

    /// The release becomes permanent first, because no older program may open the data of the new node.
    async fn join(&self, order: &Order) -> Result<()> {
        save(self.data_dir, &self.code, Some(order.clone()))?;
        if let Some(installation) = Installation::find() {
            let mut keys = installation.keys()?;
            if keys.keys.is_empty() && !order.keys.is_empty() {
                keys.keys.clone_from(&order.keys);
                keys.store()?;
            }
            order
                .release
                .iter()
                .try_for_each(|release| installation.commit(release, &packaged(self.version)))?;
        }
        let mut command = tokio::process::Command::from(self.program(order.release.as_ref()));
        command.arg("join").args(&order.arguments).args(["--timeout", "2m", "--data-dir"]).arg(self.data_dir);
        command
            .env_remove("NOTIFY_SOCKET")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().context("cannot run `holmd join`")?;
        let (mut input, output) =
            child.stdin.take().zip(child.stdout.take()).context("`holmd join` has no pipes")?;
        // A command that has failed early reads nothing, and its message explains more.
        _ = input.write_all(format!("{}\n", order.input).as_bytes()).await;
        let progress = async {
            let mut lines = BufReader::new(output).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                self.show(SpareState::Joining, &line);
            }
        };
        let (ended, ()) = tokio::join!(child.wait_with_output(), progress);
        let ended = ended?;
        let errors = String::from_utf8_lossy(&ended.stderr);
        ensure!(
            ended.status.success(),
            "{}",
            errors
                .trim()
                .strip_prefix("holmd: ")
                .unwrap_or(&format!("`holmd join` ended with {}", ended.status))
        );
        Ok(())
    }
}

fn packaged(own: &str) -> String {
    if launch::executed_release().is_some() { launch::packaged() } else { own.to_owned() }
}
