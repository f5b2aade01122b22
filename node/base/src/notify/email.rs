//! Submits a message to an SMTP server, as plain text. Each recipient has its own transaction, so that one refused
//! address does not keep the message from the others.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs, UdpSocket};

use holm_api::AlertNotice;
use holm_http_client::Verifier;
use holm_model::alert::{Email, SmtpTls};
use lettre::address::Envelope;
use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue, MimeVersion};
use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{SmtpConnection, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::response::Category;
use lettre::{Address, Message};
use parking_lot::Mutex;

use super::attempt::{STEP_TIMEOUT, Sent};
use super::notice;

const TLS_ADVICE: &str =
    "Check the option `--tls`, the node's clock, and that its host trusts the server's certificate";

/// The SMTP server as `HOST:PORT`.
pub fn server(Email { host, port, .. }: &Email) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Sends `notice` to the recipients that are not in `reached`, and adds them to it.
pub(super) fn send(email: &Email, notice: &AlertNotice, reached: &Mutex<BTreeSet<String>>) -> Sent {
    let server = server(email);
    let prepared = Client::new(email, notice).and_then(|client| Ok((client, message(email, notice)?)));
    let (client, message) = match prepared {
        Ok(prepared) => prepared,
        Err(error) => return Sent::Failed(format!("cannot prepare the email for {server}: {error}")),
    };
    let (envelope, bytes) = (message.envelope(), message.formatted());
    let (mut refusals, mut is_final) = (Vec::new(), true);
    for to in envelope.to().iter().filter(|to| !reached.lock().contains(&to.to_string())) {
        let one = Envelope::new(envelope.from().cloned(), vec![to.clone()]).expect("it has a recipient");
        match client.submit(&one, &bytes) {
            Ok(()) => drop(reached.lock().insert(to.to_string())),
            Err(Failure::Smtp(error))
                if error.status().is_some_and(|code| code.category != Category::Unspecified3) =>
            {
                is_final &= error.is_permanent();
                refusals.push(format!("{server} refused the email to {to}: {error}"));
            }
            Err(Failure::Certificate(error)) => {
                return Sent::Failed(format!("cannot send through {server}: {error}. {TLS_ADVICE}"));
            }
            Err(Failure::Smtp(error)) => {
                return Sent::Failed(format!("cannot send through {server}: {}", explain(&error, email.tls)));
            }
        }
    }
    match refusals.is_empty() {
        true => Sent::Accepted,
        false if is_final && !reached.lock().is_empty() => {
            Sent::Partly(format!("{}. The other recipients got the email", refusals.join(". ")))
        }
        false => Sent::Failed(refusals.join(". ")),
    }
}

struct Client<'a> {
    email: &'a Email,
    greeting: ClientId,
    tls: Option<TlsParameters>,
    verifier: Option<Verifier>,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Smtp(#[from] smtp::Error),
    #[error(transparent)]
    Certificate(#[from] rustls::Error),
}

impl<'a> Client<'a> {
    fn new(email: &'a Email, notice: &AlertNotice) -> anyhow::Result<Self> {
        let mut client = Self { email, greeting: greeting(email)?, tls: None, verifier: None };
        if email.tls != SmtpTls::None {
            let trust = super::attempt::trust(notice);
            client.verifier = trust.is_clock_behind().then(|| trust.verifier()).transpose()?;
            // lettre accepts no other verifier. It still checks that the server has the key of its certificate, and `submit`
            // verifies that certificate before it sends a password or a message.
            let builder = TlsParameters::builder(email.host.clone());
            client.tls = Some(builder.dangerous_accept_invalid_certs(client.verifier.is_some()).build()?);
        }
        Ok(client)
    }

    fn submit(&self, envelope: &Envelope, message: &[u8]) -> Result<(), Failure> {
        let Self { email, greeting, .. } = self;
        let tls_for = |mode| self.tls.as_ref().filter(|_| email.tls == mode);
        let server = (email.host.as_str(), email.port);
        let mut connection =
            SmtpConnection::connect(server, Some(STEP_TIMEOUT), greeting, tls_for(SmtpTls::Implicit), None)?;
        if let Some(tls) = tls_for(SmtpTls::Starttls) {
            connection.starttls(tls, greeting)?;
        }
        if let Some(verifier) = &self.verifier {
            verifier.verify_chain(connection.certificate_chain()?, &email.host)?;
        }
        if let Some((user, password)) = &email.login {
            let password = String::from_utf8_lossy(password.reveal()).into_owned();
            connection.auth(DEFAULT_MECHANISMS, &Credentials::new(user.clone(), password))?;
        }
        connection.send(envelope, message)?;
        connection.abort();
        Ok(())
    }
}

fn greeting(email: &Email) -> anyhow::Result<ClientId> {
    let host = nix::unistd::gethostname().unwrap_or_default();
    let own_address = || {
        let server = (email.host.as_str(), email.port).to_socket_addrs().ok()?.next()?;
        let any: IpAddr =
            if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        // Connecting a UDP socket only consults the routing table.
        let socket = UdpSocket::bind((any, 0)).ok()?;
        socket.connect(server).and_then(|()| socket.local_addr()).ok().map(|own| own.ip())
    };
    Ok(client_id(&host.to_string_lossy(), own_address, email.from.parse::<Address>()?.domain()))
}

/// RFC 5321 requires a fully qualified name, or else the client's address. Relays refuse short names and loopback addresses.
fn client_id(host: &str, own_address: impl FnOnce() -> Option<IpAddr>, sender_domain: &str) -> ClientId {
    let host = host.trim_end_matches('.');
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    if host.contains('.')
        && host.split('.').all(is_label)
        && !host.starts_with("localhost.")
        && !host.ends_with(".localdomain")
    {
        return ClientId::Domain(host.to_owned());
    }
    match own_address().filter(|address| !address.is_loopback()) {
        Some(IpAddr::V4(address)) => ClientId::Ipv4(address),
        Some(IpAddr::V6(address)) => ClientId::Ipv6(address),
        // A command may contain only ASCII.
        None => ClientId::Domain(
            url::Host::parse(sender_domain)
                .map_or_else(|_| sender_domain.to_owned(), |host| host.to_string()),
        ),
    }
}

fn message(email: &Email, notice: &AlertNotice) -> anyhow::Result<Message> {
    let from: Address = email.from.parse()?;
    // RFC 3834: this header stops automatic replies.
    let automatic =
        HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".into());
    let mut message = Message::builder()
        .message_id(Some(format!("<{}@{}>", notice.id, from.domain())))
        .from(Mailbox::new(Some(format!("Holm {}", notice.cluster)), from))
        .subject(&notice.summary)
        .raw_header(automatic)
        .header(MimeVersion::default())
        .header(ContentType::TEXT_PLAIN);
    for to in &email.to {
        message = message.to(Mailbox::new(None, to.parse()?));
    }
    Ok(message.body(notice::text(notice))?)
}

/// The cause of a failure that affects all recipients, and the next step.
fn explain(error: &smtp::Error, tls: SmtpTls) -> String {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<io::Error>());
    let advice = match cause {
        // A socket reports its read timeout as `WouldBlock`.
        Some(cause) if matches!(cause.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            let seconds = STEP_TIMEOUT.as_secs();
            let advice = if tls == SmtpTls::Implicit {
                ""
            } else {
                " If it expects TLS at once, use `--tls implicit`."
            };
            return format!(
                "the server did not respond within {seconds} seconds.{advice} Check the port and the link"
            );
        }
        Some(cause) if cause.get_ref().is_some_and(|cause| cause.is::<rustls::Error>()) => TLS_ADVICE,
        _ if error.status().is_some() => "Check the user and the password",
        _ if error.is_client() && tls == SmtpTls::None => "The server may need `--tls starttls` for a login",
        _ => "Check the server's address, its port and encryption, and the node's connection to it",
    };
    format!("{error}. {advice}")
}

#[cfg(test)]
mod tests {
    #[test]
    fn greeting_is_a_full_name_or_the_address_of_the_node() {
        let greeting = |host, address: &str| {
            super::client_id(host, || address.parse().ok(), "bücher.example").to_string()
        };
        assert_eq!(greeting("n1.shop.example", "192.0.2.7"), "n1.shop.example");
        assert_eq!(greeting("n1", "192.0.2.7"), "[192.0.2.7]");
        assert_eq!(greeting("localhost.localdomain", "2001:db8::7"), "[IPv6:2001:db8::7]");
        assert_eq!(greeting("n1", "127.0.0.1"), "xn--bcher-kva.example");
    }
}
