//! An unfinished sign-in. Its client keeps it as signed text, so nodes store nothing and any of them can finish it.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use openidconnect::{CsrfToken, Nonce, PkceCodeVerifier};
use ring::hmac;

use crate::error::{Error, Result};

/// Long enough to set up a second factor at the provider.
pub const ATTEMPT_TTL: Duration = Duration::from_mins(15);
const RANDOM_BYTES: u32 = 32;
const WITHOUT_PKCE: &str = ".nonce-only";

#[derive(Clone)]
struct Key(hmac::Key);

impl Key {
    fn new(bytes: &[u8]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, bytes))
    }

    fn derive(&self, purpose: &str, text: &str) -> String {
        URL_SAFE_NO_PAD.encode(hmac::sign(&self.0, format!("{purpose} {text}").as_bytes()))
    }

    fn sign(&self, purpose: &str, text: &str) -> String {
        format!("{text}.{}", self.derive(purpose, text))
    }

    fn verify<'a>(&self, purpose: &str, signed: &'a str) -> Option<&'a str> {
        let (text, tag) = signed.rsplit_once('.')?;
        let tag = URL_SAFE_NO_PAD.decode(tag).ok()?;
        hmac::verify(&self.0, format!("{purpose} {text}").as_bytes(), &tag).is_ok().then_some(text)
    }
}

/// It has no `Debug`, because it is a secret.
pub struct Attempt {
    key: Key,
    /// `PORT.EXPIRY.RANDOM`. The port is empty for the web page. [`WITHOUT_PKCE`] can follow.
    fields: String,
}

impl Attempt {
    /// `now` is the time since the Unix epoch.
    pub fn new(key: &[u8], loopback_port: Option<u16>, now: Duration) -> Self {
        let (expiry_s, random) = ((now + ATTEMPT_TTL).as_secs(), CsrfToken::new_random_len(RANDOM_BYTES));
        Self {
            key: Key::new(key),
            fields: format!("{}.{expiry_s}.{}", port_text(loopback_port), random.secret()),
        }
    }

    /// Reads the result of [`Self::to_text`].
    ///
    /// # Errors
    /// When it was not made with this key, or has expired.
    pub fn read(key: &[u8], text: &str, now: Duration) -> Result<Self> {
        let key = Key::new(key);
        let fields = key.verify("attempt", text).ok_or(Error::UnknownAttempt)?;
        let expiry_s = fields.split('.').nth(1).and_then(|it| it.parse::<u64>().ok());
        if expiry_s.is_none_or(|expiry_s| expiry_s <= now.as_secs()) {
            return Err(Error::ExpiredAttempt);
        }
        Ok(Self { key, fields: fields.to_owned() })
    }

    pub fn to_text(&self) -> String {
        self.key.sign("attempt", &self.fields)
    }

    pub fn loopback_port(&self) -> Option<u16> {
        port_of(&self.fields)
    }

    /// The code in the query with which the browser has returned from `issuer`.
    ///
    /// # Errors
    /// When the query belongs to another attempt or issuer, or reports a failure.
    pub fn code(&self, query: &str, issuer: &str) -> Result<String> {
        if parameter(query, "state") != Some(self.state()) {
            return Err(Error::State);
        }
        // RFC 9207
        if let Some(other) = parameter(query, "iss").filter(|it| it != issuer) {
            return Err(Error::OtherIssuer(format!("the response comes from {other}")));
        }
        if let Some(refusal) = refusal_in(query) {
            return Err(Error::Denied(refusal));
        }
        parameter(query, "code").ok_or_else(|| Error::Denied("the response has no code".to_owned()))
    }

    pub(crate) fn state(&self) -> String {
        let id = self.key.derive("id", &self.fields);
        self.key.sign("state", &format!("{}.{id}", port_text(self.loopback_port())))
    }

    pub(crate) fn nonce(&self) -> Nonce {
        Nonce::new(self.key.derive("nonce", &self.fields))
    }

    pub(crate) fn verifier(&self) -> Option<PkceCodeVerifier> {
        let uses_pkce = !self.fields.ends_with(WITHOUT_PKCE);
        uses_pkce.then(|| PkceCodeVerifier::new(self.key.derive("verifier", &self.fields)))
    }

    /// The same attempt for a provider that refuses PKCE. The nonce still ties the code to it.
    pub(crate) fn without_pkce(&self) -> Self {
        Self { key: self.key.clone(), fields: format!("{}{WITHOUT_PKCE}", self.fields) }
    }
}

/// The client that has begun a sign-in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipient {
    Page,
    /// It waits on this port of 127.0.0.1.
    Program(u16),
}

/// The client that waits for this response of the provider. None if its state was not made with this key.
pub fn recipient(key: &[u8], query: &str) -> Option<Recipient> {
    let port = port_of(Key::new(key).verify("state", &parameter(query, "state")?)?);
    Some(port.map_or(Recipient::Page, Recipient::Program))
}

fn port_text(port: Option<u16>) -> String {
    port.map(|port| port.to_string()).unwrap_or_default()
}

fn port_of(fields: &str) -> Option<u16> {
    fields.split('.').next()?.parse().ok()
}

pub(crate) fn parameter(query: &str, name: &str) -> Option<String> {
    url::form_urlencoded::parse(query.as_bytes())
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
}

pub(crate) fn refusal_in(query: &str) -> Option<String> {
    let error = parameter(query, "error")?;
    let description = parameter(query, "error_description").map(|text| format!(": {text}"));
    Some(format!("it reports {error}{}", description.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] = b"key";
    const NOW: Duration = Duration::from_secs(1_000);

    #[test]
    fn attempt_expires_after_fifteen_minutes() {
        let text = Attempt::new(KEY, None, NOW).to_text();
        assert_eq!(Attempt::read(KEY, &text, Duration::from_secs(1_899)).err(), None);
        assert_eq!(Attempt::read(KEY, &text, Duration::from_secs(1_900)).err(), Some(Error::ExpiredAttempt));
    }

    #[test]
    fn changed_or_foreign_attempt_is_unknown() {
        let attempt = Attempt::new(KEY, None, NOW);
        let foreign = Attempt::new(b"other", None, NOW).to_text();
        for text in [attempt.to_text().replace(".1900.", ".2900."), attempt.state(), foreign, String::new()] {
            assert_eq!(Attempt::read(KEY, &text, NOW).err(), Some(Error::UnknownAttempt), "{text}");
        }
    }

    #[test]
    fn port_in_the_state_cannot_be_changed() {
        let query = format!("code=1&state={}", Attempt::new(KEY, Some(4000), NOW).state());
        assert_eq!(recipient(KEY, &query), Some(Recipient::Program(4000)));
        assert_eq!(recipient(KEY, &query.replace("=4000.", "=4001.")), None);
    }
}
