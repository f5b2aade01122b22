//! Submits a message to an SMTP server, as plain text. Each recipient has its own transaction, so that one refused
//! address does not keep the message from the others.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs, UdpSocket};

use holm_api::AlertNotice;
use holm_model::alert::{Email, SmtpTls};
use lettre::address::Envelope;
use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue, MimeVersion};
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::response::Category;
use lettre::transport::smtp::{self, SmtpTransport};
use lettre::{Address, Message, Transport};
use parking_lot::Mutex;

use super::attempt::{STEP_TIMEOUT, Sent};
use super::notice;

/// The SMTP server as `HOST:PORT`.
pub fn server(Email { host, port, .. }: &Email) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Sends `notice` to the recipients that are not in `reached`, and adds them to it.
pub(super) fn send(email: &Email, notice: &AlertNotice, reached: &Mutex<BTreeSet<String>>) -> Sent {
    let server = server(email);
    let prepared = transport(email).and_then(|transport| Ok((transport, message(email, notice)?)));
    let (transport, message) = match prepared {
        Ok(prepared) => prepared,
        Err(error) => return Sent::Failed(format!("cannot prepare the email for {server}: {error}")),
    };
    let (envelope, bytes) = (message.envelope(), message.formatted());
    let (mut refusals, mut is_final) = (Vec::new(), true);
    for to in envelope.to().iter().filter(|to| !reached.lock().contains(&to.to_string())) {
        let one = Envelope::new(envelope.from().cloned(), vec![to.clone()]).expect("it has a recipient");
        match transport.send_raw(&one, &bytes) {
            Ok(_) => drop(reached.lock().insert(to.to_string())),
            Err(error) if error.status().is_some_and(|code| code.category != Category::Unspecified3) => {
                is_final &= error.is_permanent();
                refusals.push(format!("{server} refused the email to {to}: {error}"));
            }
            Err(error) => {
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

fn transport(email: &Email) -> anyhow::Result<SmtpTransport> {
    let tls = match email.tls {
        SmtpTls::Starttls => Tls::Required(TlsParameters::new(email.host.clone())?),
        SmtpTls::Implicit => Tls::Wrapper(TlsParameters::new(email.host.clone())?),
        SmtpTls::None => Tls::None,
    };
    let mut builder = SmtpTransport::builder_dangerous(&email.host)
        .hello_name(greeting(email)?)
        .port(email.port)
        .tls(tls)
        .timeout(Some(STEP_TIMEOUT));
    if let Some((user, password)) = &email.login {
        let password = String::from_utf8_lossy(password.reveal()).into_owned();
        builder = builder.credentials(Credentials::new(user.clone(), password));
    }
    Ok(builder.build())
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
        Some(cause) if cause.get_ref().is_some_and(|cause| cause.is::<rustls::Error>()) => {
            "Check the option `--tls`, the node's clock, and that its host trusts the server's certificate"
        }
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
