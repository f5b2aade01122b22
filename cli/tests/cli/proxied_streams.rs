//! Consoles and followed logs of a real daemon, through a proxy that observes and cuts their connections.

use std::process::Stdio;
use std::time::Duration;

use holm_api::frame;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Child;

use crate::dev::Dev;
use crate::program::{code, holm, stderr};

const PATIENCE: Duration = Duration::from_secs(120);

/// A command of `holm` with the two connections of the proxy between it and the daemon.
struct Proxied {
    child: Child,
    client: TcpStream,
    daemon: TcpStream,
}

/// Copies bytes until they end with `end`, and returns them.
async fn pass_until(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    end: &[u8],
) -> Vec<u8> {
    let mut passed = Vec::new();
    while !passed.ends_with(end) {
        let byte = tokio::time::timeout(PATIENCE, from.read_u8()).await.expect("a byte arrives");
        passed.push(byte.expect("the connection is open"));
        to.write_all(&passed[passed.len() - 1..]).await.expect("the connection is open");
    }
    passed
}

impl Proxied {
    /// Runs `holm` until its stream is open. With `is_old_daemon`, the daemon does not see the request for frames.
    async fn open(api: &str, args: &[&str], is_old_daemon: bool) -> (Self, TcpListener) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback is there");
        let mut command = holm(args);
        command.args(["--endpoint", &listener.local_addr().expect("it is bound").to_string()]);
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let child = child.expect("holm can be started");
        let (mut client, _) = listener.accept().await.expect("holm connects");
        let mut daemon = TcpStream::connect(api).await.expect("the daemon listens");
        let head = pass_until(&mut client, &mut tokio::io::sink(), b"\r\n\r\n").await;
        let head = String::from_utf8(head).expect("a head is text");
        let head = if is_old_daemon { head.replace("holm-framing: 1\r\n", "") } else { head };
        daemon.write_all(head.as_bytes()).await.expect("the daemon reads");
        pass_until(&mut daemon, &mut client, b"\r\n\r\n").await;
        (Self { child, client, daemon }, listener)
    }

    /// Closes both connections in order, as a proxy does after its idle timeout. Returns the exit code and the errors.
    async fn cut(mut self) -> (i32, String) {
        let _input = self.child.stdin.take();
        drop((self.client, self.daemon));
        let output = tokio::time::timeout(PATIENCE, self.child.wait_with_output()).await;
        let output = output.expect("holm ends").expect("holm can be waited for");
        (code(&output), stderr(&output))
    }
}

async fn idle_console_is_kept_alive_and_a_cut_is_an_error(api: &str) {
    let (mut console, _listener) = Proxied::open(api, &["vm", "console", "web"], false).await;
    pass_until(&mut console.daemon, &mut console.client, &frame::KEEP_ALIVE).await;
    pass_until(&mut console.client, &mut console.daemon, &frame::KEEP_ALIVE).await;
    let (code, errors) = console.cut().await;
    assert!(code == 3 && errors.contains("lost the connection to the console of VM web"), "{code}: {errors}");
}

async fn idle_log_is_kept_alive_and_a_cut_is_an_error(api: &str) {
    let (mut log, _listener) = Proxied::open(api, &["vm", "log", "web", "--follow"], false).await;
    pass_until(&mut log.daemon, &mut log.client, &[&frame::KEEP_ALIVE[..], b"\r\n"].concat()).await;
    // The proxy ends the response properly, as a daemon does when it stops.
    log.client.write_all(b"0\r\n\r\n").await.expect("holm reads");
    let (code, errors) = log.cut().await;
    assert!(code == 3 && errors.contains("lost the connection to the log of VM web"), "{code}: {errors}");
}

async fn cut_console_of_an_old_daemon_is_an_error(api: &str) {
    let (console, listener) = Proxied::open(api, &["vm", "console", "web"], true).await;
    let forward = async {
        loop {
            let (mut client, _) = listener.accept().await.expect("holm connects");
            let mut daemon = TcpStream::connect(api).await.expect("the daemon listens");
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut daemon).await });
        }
    };
    let (code, errors) = tokio::select! {
        ended = console.cut() => ended,
        never = forward => never,
    };
    assert!(code == 3 && errors.contains("lost the connection to the console of VM web"), "{code}: {errors}");
}

#[tokio::test]
async fn idle_streams_are_kept_alive_and_only_a_cut_is_an_error() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let folder = tempfile::tempdir().expect("there is a temporary directory");
    let guest = folder.path().join("guest.elf").display().to_string();
    dev.good(&["dev", "guest", &guest]);
    dev.good(&["image", "import", &guest]);
    dev.good(&["flavor", "create", "tiny", "--memory", "64"]);
    dev.good(&["vm", "create", "web", "--flavor", "tiny", "--image", "guest"]);
    let api = dev.nodes()[0]["api"].as_str().expect("an address").to_owned();
    tokio::join!(
        idle_console_is_kept_alive_and_a_cut_is_an_error(&api),
        idle_log_is_kept_alive_and_a_cut_is_an_error(&api),
        cut_console_of_an_old_daemon_is_an_error(&api),
    );

    // `q` powers the test guest off.
    let (mut console, _listener) = Proxied::open(&api, &["vm", "console", "web"], false).await;
    console.child.stdin.as_mut().expect("it is piped").write_all(b"q").await.expect("holm reads");
    pass_until(&mut console.client, &mut console.daemon, b"q").await;
    pass_until(&mut console.daemon, &mut console.client, &frame::END).await;
    assert_eq!(console.cut().await, (0, String::new()));
}
