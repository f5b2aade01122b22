//! Alerts over TLS, with a wrong clock, a proxy or a self-signed certificate.

use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holm_testing::{skip, skips_without, until_some};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::webhook::Webhook;

const PYTHON: &str = "/usr/bin/python3";
const JUNE_2018: Duration = Duration::from_secs(1_528_000_000);

fn pem(label: &str, der: &[u8]) -> String {
    let lines: Vec<_> = der.chunks(48).map(|line| STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

fn authority(name: &str) -> (String, Issuer<'static, KeyPair>) {
    let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    let certificate = pem("CERTIFICATE", params.self_signed(&key).unwrap().der());
    (certificate, Issuer::new(params, key))
}

struct MailServer(Child);

impl MailServer {
    /// `mode` is `tls` for STARTTLS, or `smtps`.
    fn start(address: &str, mode: &str, identity: &Path) -> Self {
        let mut command = Command::new(PYTHON);
        command.args(["-m", "aiosmtpd", "-n", "-l", address]).stdout(Stdio::null()).stderr(Stdio::null());
        command.arg(format!("--{mode}cert")).arg(identity).arg(format!("--{mode}key")).arg(identity);
        let server = Self(command.spawn().unwrap());
        until_some("the SMTP server", || TcpStream::connect(address).ok());
        server
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        drop((self.0.kill(), self.0.wait()));
    }
}

async fn assert_result(daemon: &Daemon, mut target: Value, refusal: Option<&str>) {
    target["name"] = json!("ops");
    daemon.post("/v1/alert-targets", target.clone()).await.expect(201);
    let result = daemon.post("/v1/alert-targets/ops/test", json!({})).await.json;
    match refusal {
        Some(part) => assert!(result["problem"].to_string().contains(part), "{target}: {result}"),
        None => assert_eq!(result.get("problem"), Some(&Value::Null), "{target}: {result}"),
    }
    daemon.delete("/v1/alert-targets/ops").await;
}

#[tokio::test]
async fn clock_in_2018_stops_no_alert_and_admits_no_bad_certificate() {
    let has_smtp =
        Command::new(PYTHON).args(["-c", "import aiosmtpd"]).output().is_ok_and(|it| it.status.success());
    if !has_smtp {
        skip("email with a wrong clock", "python3-aiosmtpd is not installed");
    }
    let mut daemon = Daemon::first().await;
    let ((root, trusted), (_, unknown)) = (authority("trusted"), authority("unknown"));
    let (roots, identity) = (daemon.path().join("roots.pem"), daemon.path().join("server.pem"));
    std::fs::write(&roots, root).unwrap();
    let wrong = UNIX_EPOCH.elapsed().unwrap() - JUNE_2018;
    daemon.set_wall_clock_back(wrong);
    daemon.restart_with("SSL_CERT_FILE", &roots).await;
    let address = holm_harness::address::pick(1).unwrap()[0].api;
    let names = ["127.0.0.1".to_owned(), address.ip().to_string()];

    for (back, issuer, names, years, refusal) in [
        // The certificate is younger than any time that the node has recorded.
        (wrong, &trusted, &names[..], (2090, 2091), None),
        (wrong, &trusted, &names[..], (2017, 2019), Some("expired")),
        (wrong, &unknown, &names[..], (2090, 2091), Some("UnknownIssuer")),
        (wrong, &trusted, &["other.example".to_owned()][..], (2090, 2091), Some("not valid for name")),
        (Duration::ZERO, &trusted, &names[..], (2090, 2091), Some("not valid yet")),
        (Duration::ZERO, &trusted, &names[..], (2020, 2091), None),
    ] {
        daemon.set_wall_clock_back(back);
        let (mut params, key) = (CertificateParams::new(names).unwrap(), KeyPair::generate().unwrap());
        (params.not_before, params.not_after) = (date_time_ymd(years.0, 1, 1), date_time_ymd(years.1, 1, 1));
        let certificate = params.signed_by(&key, issuer).unwrap().der().clone();
        std::fs::write(
            &identity,
            pem("CERTIFICATE", &certificate) + &pem("PRIVATE KEY", &key.serialize_der()),
        )
        .unwrap();
        #[allow(deprecated, reason = "the daemon has no other provider")]
        let tls = rustls::ServerConfig::builder().with_no_client_auth();
        let tls = tls.with_single_cert(vec![certificate], PrivateKeyDer::Pkcs8(key.serialize_der().into()));
        let hook = Webhook::start(Some(Arc::new(tls.unwrap())));
        assert_result(&daemon, json!({"url": hook.url}), refusal).await;
        assert_eq!(hook.received("test").len(), usize::from(refusal.is_none()));
        for (tls, mode) in [("starttls", "tls"), ("implicit", "smtps")].into_iter().filter(|_| has_smtp) {
            let _server = MailServer::start(&address.to_string(), mode, &identity);
            assert_result(
                &daemon,
                json!({"to": ["ops@shop.example"], "server": address, "tls": tls}),
                refusal,
            )
            .await;
        }
    }
}

#[tokio::test]
async fn webhook_accepts_the_certificate_of_openssl_and_a_range_in_no_proxy() {
    if skips_without("a webhook with a self-signed certificate", &["openssl"]) {
        return;
    }
    let mut daemon = Daemon::first().await;
    let (certificate, key) = (daemon.path().join("server.pem"), daemon.path().join("server.key"));
    let mut openssl = Command::new("openssl");
    openssl.args("req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -out".split(' ')).arg(&certificate);
    assert!(openssl.arg("-keyout").arg(&key).output().unwrap().status.success());
    #[allow(deprecated, reason = "the daemon has no other provider")]
    let tls = rustls::ServerConfig::builder().with_no_client_auth().with_single_cert(
        vec![CertificateDer::from_pem_file(&certificate).unwrap()],
        PrivateKeyDer::from_pem_file(&key).unwrap(),
    );
    let hook = Webhook::start(Some(Arc::new(tls.unwrap())));
    assert_result(&daemon, json!({"url": hook.url}), Some("certificate")).await;
    let unused = format!("http://{}", holm_harness::address::pick(1).unwrap()[0].api);
    for (exempt, refusal) in
        [("corp.example", Some("through the proxy")), ("corp.example, 127.0.0.0/8", None)]
    {
        let variables = [
            ("SSL_CERT_FILE", &*certificate),
            ("https_proxy", Path::new(&unused)),
            ("no_proxy", Path::new(exempt)),
        ];
        daemon.restart_with_all(&variables).await;
        assert_result(&daemon, json!({"url": hook.url}), refusal).await;
    }
}
