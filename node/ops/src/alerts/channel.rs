//! Validates the settings of an alert target, and fills in their defaults. No refusal quotes a URL or a password.

use holm_api::CreateAlertTarget;
use holm_model::alert::{Channel, Email, SmtpTls, Webhook};
use holm_model::secret::Secret;
use lettre::Address;
use url::{Host, Url};

use crate::{Failure, Result};

const IMPLICIT_TLS_PORT: u16 = 465;

pub fn of(body: &CreateAlertTarget) -> Result<Channel> {
    let of_email = [
        ("to", !body.to.is_empty()),
        ("server", body.server.is_some()),
        ("from", body.from.is_some()),
        ("tls", body.tls.is_some()),
        ("user", body.user.is_some()),
        ("password", body.password.is_some()),
    ];
    let of_webhook = [("format", body.format.is_some()), ("token", body.token.is_some())];
    let refuse = |fields: &[(&str, bool)], why: &str| match fields.iter().find(|(_, is_set)| *is_set) {
        Some((field, _)) => Err(Failure::invalid(field, why)),
        None => Ok(()),
    };
    match &body.url {
        Some(url) => {
            refuse(&of_email, "applies only to email, and cannot be combined with `url`")?;
            webhook(url, body).map(Channel::Webhook)
        }
        None if body.to.is_empty() => Err(Failure::missing("url", "is required, unless you set `to`")),
        None => {
            refuse(&of_webhook, "applies only to a webhook, and cannot be combined with `to`")?;
            email(body).map(Channel::Email)
        }
    }
}

fn webhook(url: &str, body: &CreateAlertTarget) -> Result<Webhook> {
    let url = url.trim();
    let parsed = Url::parse(url).ok().filter(|parsed| matches!(parsed.scheme(), "http" | "https"));
    let Some(parsed) = parsed.filter(|_| !url.contains(char::is_whitespace)) else {
        return Err(Failure::invalid(
            "url",
            "must be a URL without spaces, such as https://example.com/hook",
        ));
    };
    if let Some(token) = &body.token {
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Failure::invalid(
                "token",
                "must be one word of ASCII characters, without the word Bearer",
            ));
        }
        if !parsed.username().is_empty() || parsed.password().is_some() {
            return Err(Failure::invalid("token", "cannot be combined with a login in the URL"));
        }
    }
    let format = body.format.unwrap_or_default();
    Ok(Webhook { url: secret(parsed.as_str()), format, token: body.token.as_deref().map(secret) })
}

fn email(body: &CreateAlertTarget) -> Result<Email> {
    let mut to = Vec::new();
    for typed in &body.to {
        let address = address("to", typed)?;
        if to.contains(&address) {
            return Err(Failure::invalid("to", format!("lists {address} twice")));
        }
        to.push(address);
    }
    let server = body.server.as_deref().ok_or_else(|| Failure::missing("server", "is required for email"))?;
    let (host, port, is_loopback) = host_and_port(server).ok_or_else(|| {
        Failure::invalid(
            "server",
            "must be HOST or HOST:PORT, such as mail.example.com:587 or [2001:db8::1]:25",
        )
    })?;
    let tls = body.tls.unwrap_or(match port {
        Some(IMPLICIT_TLS_PORT) => SmtpTls::Implicit,
        _ if is_loopback => SmtpTls::None,
        _ => SmtpTls::Starttls,
    });
    let port = port.unwrap_or(match tls {
        SmtpTls::Starttls => 587,
        SmtpTls::Implicit => IMPLICIT_TLS_PORT,
        SmtpTls::None => 25,
    });
    let login = match (&body.user, &body.password) {
        (None, None) => None,
        (Some(_), Some(_)) if tls == SmtpTls::None && !is_loopback => {
            return Err(Failure::invalid(
                "tls",
                "cannot be none with a password, which would be sent unencrypted",
            ));
        }
        (Some(user), Some(password)) if !user.is_empty() && !password.is_empty() => {
            Some((user.clone(), secret(password)))
        }
        (Some(user), _) if !user.is_empty() => {
            return Err(Failure::missing("password", "is required with `user`"));
        }
        _ => return Err(Failure::missing("user", "is required with `password`")),
    };
    let from = match &body.from {
        Some(from) => address("from", from)?,
        None => {
            body.user.as_ref().and_then(|user| address("user", user).ok()).unwrap_or_else(|| to[0].clone())
        }
    };
    Ok(Email { to, from, host, port, tls, login })
}

fn address(field: &str, typed: &str) -> Result<String> {
    let address = typed.trim().parse::<Address>().map(|address| address.to_string());
    address.map_err(|_| {
        Failure::invalid(field, format!("{typed:?} is not an email address such as ops@example.com"))
    })
}

/// The host without brackets, the port, and whether the host is on loopback.
fn host_and_port(server: &str) -> Option<(String, Option<u16>, bool)> {
    let server = server.trim();
    let (host, port) = match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
        Some((host, port)) => (host, Some(port.parse().ok().filter(|port| *port > 0)?)),
        None => (server, None),
    };
    Some(match Host::parse(host).ok()? {
        Host::Domain(name) => (name.clone(), port, name == "localhost"),
        Host::Ipv4(address) => (address.to_string(), port, address.is_loopback()),
        Host::Ipv6(address) => (address.to_string(), port, address.is_loopback()),
    })
}

fn secret(text: &str) -> Secret {
    Secret::new(text.as_bytes().to_vec())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn channel(mut body: Value) -> Result<Channel> {
        body["name"] = "ops".into();
        of(&serde_json::from_value(body).unwrap())
    }

    /// Earlier releases have stored such addresses, and each delivery parses them again.
    #[test]
    fn domain_of_an_address_can_have_an_underscore() {
        assert_eq!(address("to", "ops@mail_relay.example").ok().as_deref(), Some("ops@mail_relay.example"));
    }

    #[test]
    fn port_and_encryption_follow_from_each_other() {
        for (server, tls, expected) in [
            ("mail.example.com", None, ("mail.example.com", 587, SmtpTls::Starttls)),
            ("mail.example.com:25", None, ("mail.example.com", 25, SmtpTls::Starttls)),
            ("Mail.example.com:465", None, ("mail.example.com", 465, SmtpTls::Implicit)),
            ("10.0.0.9", Some("none"), ("10.0.0.9", 25, SmtpTls::None)),
            ("localhost", None, ("localhost", 25, SmtpTls::None)),
            ("[::1]:2525", None, ("::1", 2525, SmtpTls::None)),
        ] {
            let Ok(Channel::Email(email)) =
                channel(json!({"to": ["a@example.com"], "server": server, "tls": tls}))
            else {
                panic!("{server} was refused");
            };
            assert_eq!((email.host.as_str(), email.port, email.tls), expected);
        }
    }

    #[test]
    fn refusals_name_their_field_and_no_secret() {
        let to = ["a@example.com"];
        for (body, field) in [
            (json!({}), "url"),
            (json!({"url": "example.com/secret"}), "url"),
            (json!({"url": "file:///secret"}), "url"),
            (json!({"url": "http://example.com/se\ncret"}), "url"),
            (json!({"url": "http://example.com", "to": to}), "to"),
            (json!({"url": "http://example.com", "token": "secret\r\nHost: x"}), "token"),
            (json!({"url": "http://a:secret@example.com", "token": "t"}), "token"),
            (json!({"to": to}), "server"),
            (json!({"to": to, "server": "smtp://a:secret@example.com"}), "server"),
            (json!({"to": to, "server": "example.com:0"}), "server"),
            (json!({"to": ["a@example.com\r\nBcc: b@example.com"], "server": "example.com"}), "to"),
            (json!({"to": to, "server": "example.com", "from": "holm"}), "from"),
            (json!({"to": to, "server": "example.com", "format": "slack"}), "format"),
            (json!({"to": to, "server": "example.com", "user": "a"}), "password"),
            (json!({"to": to, "server": "example.com", "password": "secret"}), "user"),
            (
                json!({"to": to, "server": "example.com", "user": "a", "password": "secret", "tls": "none"}),
                "tls",
            ),
        ] {
            let failure = channel(body.clone()).unwrap_err();
            assert_eq!(failure.field.as_deref(), Some(field), "{body}");
            assert!(!failure.detail.contains("secret"), "{}", failure.detail);
        }
    }
}
