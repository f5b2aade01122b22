//! The listener for browsers, `web.listen`, and its certificates.

use std::net::SocketAddr;
use std::sync::Arc;

use base64::Engine;
use holm_model::secret::Digest;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::closed::{ask, close};
use crate::daemon::Daemon;
use crate::web_sessions::{bearer, send_over};

pub const NAME: &str = "holm.example.com";

/// Restarts the node with a listener for browsers and further `settings` under `[web]`.
pub async fn listen(node: &mut Daemon, settings: &str) -> SocketAddr {
    let address = holm_harness::address::pick(1).expect("there are free addresses")[0].api;
    node.stop();
    let file = node.data_dir().join("holmd.toml");
    let text = std::fs::read_to_string(&file).expect("init wrote it");
    std::fs::write(&file, format!("{text}\n[web]\nlisten = \"{address}\"\n{settings}"))
        .expect("it can be written");
    node.restart().await;
    address
}

/// Connects as a browser that trusts only `certificate`, and checks that it is valid for `name`.
pub async fn connect(address: SocketAddr, name: &str, certificate: &[u8]) -> Option<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.to_vec().into()).expect("a certificate");
    #[allow(deprecated)]
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider has TLS 1.3")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = TcpStream::connect(address).await.expect("the daemon listens");
    let name = name.to_owned().try_into().expect("a name");
    TlsConnector::from(Arc::new(config)).connect(name, stream).await.ok()
}

/// Writes a new certificate and its key into the data directory, as a renewal does. Returns the certificate.
fn renew(node: &Daemon) -> Vec<u8> {
    let issued = rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("a certificate");
    let (certificate, key) = (issued.cert.der().to_vec(), issued.signing_key.serialize_der());
    for (file, label, der) in [("own.crt", "CERTIFICATE", &certificate), ("own.key", "PRIVATE KEY", &key)] {
        let encoded = base64::engine::general_purpose::STANDARD.encode(der);
        let pem = format!("-----BEGIN {label}-----\n{encoded}\n-----END {label}-----\n");
        std::fs::write(node.data_dir().join(file), pem).expect("it can be written");
    }
    certificate
}

pub fn self_signed(node: &Daemon) -> Vec<u8> {
    std::fs::read(node.data_dir().join("web/certificate.der")).expect("the node has created it")
}

#[tokio::test]
async fn self_signed_certificate_survives_a_restart_and_links_name_its_fingerprint() {
    let mut nodes = [Daemon::first().await];
    close(&mut nodes).await;
    let [node] = &mut nodes;
    let address = listen(node, "").await;
    let (certificate, origin) = (self_signed(node), format!("https://{address}"));
    node.kill();
    node.restart().await;
    let send = async |line: &str, headers: &[(&str, &str)]| {
        let stream = connect(address, &address.ip().to_string(), &certificate).await;
        send_over(stream.expect("the certificate is the same"), line, headers).await
    };
    send("GET /ui/", &[]).await.expect(200);
    send("GET /v1/vms", &[]).await.expect(401);
    let token = bearer(node, "anna", "reader").await;
    let link = send("POST /v1/sign-in-links", &[("authorization", &token), ("origin", &origin)]).await;
    let link = link.expect(201).json;
    assert_eq!(link["fingerprint"], Digest::of(&certificate).to_string());
    assert!(
        link["url"].as_str().is_some_and(|url| url.starts_with(&format!("{origin}/ui/#link="))),
        "{link}"
    );
}

#[tokio::test]
async fn own_certificate_is_loaded_and_renewed_while_the_daemon_runs() {
    let mut nodes = [Daemon::first().await];
    let fingerprint = close(&mut nodes).await;
    let [node] = &mut nodes;
    let settings =
        format!("certificate = \"own.crt\"\nkey = \"own.key\"\nallowed_origins = [\"https://{NAME}\"]\n");
    // The files do not exist yet.
    let address = listen(node, &settings).await;
    assert!(connect(address, &address.ip().to_string(), &self_signed(node)).await.is_some());
    let token = bearer(node, "anna", "reader").await;
    for _ in ["first", "renewed"] {
        let certificate = renew(node);
        let stream =
            node.until("it has the certificate", async |_| connect(address, NAME, &certificate).await).await;
        let link =
            send_over(stream, "POST /v1/sign-in-links", &[("authorization", &token)]).await.expect(201).json;
        assert!(link["fingerprint"].is_null(), "{link}");
        assert!(
            link["url"].as_str().is_some_and(|url| url.starts_with("https://holm.example.com:443/ui/")),
            "{link}"
        );
    }
    // Logins still verify the API port with the cluster's authority.
    assert_eq!(ask(node, &fingerprint, "/v1/vms", token.strip_prefix("Bearer ")).await.0, 200);
}
