//! Serves the requests of the node that knows the spare's code, one connection at a time.

use std::cell::RefCell;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use futures::channel::mpsc;
use futures::{StreamExt, TryStreamExt};
use holm_api::spare::SpareState;
use holm_node_base::diagnostics::host_logs::printable;
use holm_node_base::host::release::run_check;
use holm_node_base::peer::frames::Socket;
use holm_node_base::spare::discovery::{self, Announcement};
use holm_node_base::spare::{
    HANDSHAKE_TIMEOUT, REQUEST_TIMEOUT, Reply, Request, lobby, receive, send, transfer_timeout,
};
use holm_release::{Installation, archive, launch};
use holm_trust::pairing::PairingCode;
use holm_vmm::cloud_hypervisor::find_program;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, UdpSocket};
use tokio::time::timeout;
use tokio_rustls::TlsStream;

use super::dial::Dialler;
use super::record::{Order, has_node, save};
use crate::commands::adopt::lan_addresses;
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
    listen: IpAddr,
    top: Dialler,
    /// The signature and the version of the archive that was unpacked last.
    staged: RefCell<Option<(String, String)>>,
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
        Ok(Self {
            tcp,
            udp,
            code,
            data_dir,
            version,
            announcement,
            listen: address.ip(),
            top: Dialler::read(data_dir)?,
            staged: RefCell::default(),
        })
    }

    /// The text for the person at the machine.
    pub fn status(&self) -> String {
        let addresses = match Vec::from_iter(lan_addresses().map(|it| it.address.to_string())).join(", ") {
            none if none.is_empty() => {
                "This machine has no address. Check its network cable and the router.".to_owned()
            }
            some => format!("Addresses: {some}"),
        };
        let message = self.announcement.borrow().message.clone();
        printable([vec![addresses], self.top.status(), vec![message]].concat().join("\n").trim())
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
        let greeting = || lobby::greeting(self.code.ticket(), self.announcement.borrow().clone());
        // The calls continue during an adoption, and report its progress.
        let (sender, dialled) = mpsc::channel(1);
        let dial = self.top.connections(&greeting).chain(futures::stream::pending()).map(Ok).forward(sender);
        tokio::select! {
            _ = dial => bail!("the spare has stopped dialling its top"),
            () = announce => bail!("the spare has stopped announcing itself"),
            joined = self.serve(interrupted, dialled) => Ok(joined),
        }
    }

    async fn serve(
        &self,
        mut interrupted: Option<Order>,
        dialled: mpsc::Receiver<Box<dyn Socket>>,
    ) -> Option<Command> {
        let accepted = futures::stream::repeat(())
            .then(|()| self.tcp.accept())
            .map_ok(|(socket, _)| Box::new(socket) as Box<dyn Socket>);
        let handshakes = futures::stream::select(accepted, dialled.map(Ok))
            .map(|accepted| async { timeout(HANDSHAKE_TIMEOUT, self.code.accept(accepted?)).await? });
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

    fn adopt_command(&self, release: Option<&String>) -> Command {
        let mut command = self.program(release);
        command.args(["adopt", &format!("--listen={}", self.listen), "--data-dir"]).arg(self.data_dir);
        command
    }

    fn show(&self, state: SpareState, message: &str) {
        print(message);
        let mut announcement = self.announcement.borrow_mut();
        (announcement.state, announcement.message) = (state, message.to_owned());
    }

    /// None if the connection ends without an order to join.
    async fn converse(&self, mut stream: TlsStream<Box<dyn Socket>>) -> Option<Order> {
        let mut release = None;
        loop {
            let reply: Reply = match timeout(REQUEST_TIMEOUT, receive(&mut stream)).await.ok()?.ok()? {
                Request::Install { size_bytes, signature, keys, replace_keys } => {
                    let installed =
                        self.install(&mut stream, size_bytes, &signature, keys, replace_keys).await;
                    release = installed.as_ref().ok().cloned();
                    self.staged.replace(release.clone().map(|it| (signature, it)));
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
                    return Some(Order { arguments, input, keys, release, is_from_top: false });
                }
                Request::Reuse { signature } => {
                    release = self.staged.borrow().clone().filter(|it| it.0 == signature).map(|it| it.1);
                    release.clone().ok_or_else(|| "it lacks this archive".to_owned())
                }
                Request::Plan { input } => {
                    let mut plan = self.adopt_command(release.as_ref());
                    plan.arg("--plan");
                    let output = run_check(plan, input.as_bytes(), REQUEST_TIMEOUT - HANDSHAKE_TIMEOUT).await;
                    output.map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
                }
                Request::Adopt { input, keys } => {
                    let order = Order { arguments: Vec::new(), input, keys, release, is_from_top: true };
                    let saved = save(self.data_dir, &self.code, Some(order.clone()));
                    let reply: Reply = saved.map(|()| String::new()).map_err(|error| format!("{error:#}"));
                    // The order stands even if the top does not hear this reply.
                    _ = send(&mut stream, &reply).await;
                    return reply.is_ok().then_some(order);
                }
            };
            self.top.active_at.set(tokio::time::Instant::now());
            send(&mut stream, &reply).await.ok()?;
        }
    }

    async fn install(
        &self,
        stream: &mut TlsStream<Box<dyn Socket>>,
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
        let staged = timeout(transfer_timeout(size_bytes), work)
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
            if let Some(release) = &order.release {
                let own = find_program(&installation.file(release, archive::HYPERVISOR)).await;
                let can_use =
                    own.is_ok_and(|it| it.kernel_obstacle(&holm_vmm::host::kernel_release()).is_none());
                installation.commit(release, &packaged(self.version), can_use)?;
            }
        }
        let mut join = self.program(order.release.as_ref());
        join.arg("join").args(&order.arguments).args(["--timeout", "2m", "--data-dir"]).arg(self.data_dir);
        let mut command = tokio::process::Command::from(if order.is_from_top {
            self.adopt_command(order.release.as_ref())
        } else {
            join
        });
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
