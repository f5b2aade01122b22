//! Posts a message to an HTTP receiver. No error contains more of the URL than its origin, because the rest is a secret.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holm_api::AlertNotice;
use holm_http_client::http::{StatusCode, header};
use holm_http_client::{Proxies, tls_error};
use holm_model::alert::{Webhook, WebhookFormat};
use percent_encoding::percent_decode_str;
use url::Url;

use super::attempt::{STEP_TIMEOUT, Sent, trust};
use super::notice;

/// Most bytes in a chat message. Slack splits or cuts longer texts, which would break the code block.
const CHAT_MAX: usize = 3_500;

/// The scheme, host and port of the webhook.
pub fn origin(webhook: &Webhook) -> String {
    url(webhook).map(|url| url.origin().ascii_serialization()).unwrap_or_default()
}

fn url(webhook: &Webhook) -> Option<Url> {
    Url::parse(std::str::from_utf8(webhook.url.reveal()).ok()?).ok()
}

pub(super) fn send(webhook: &Webhook, notice: &AlertNotice, limit: Duration) -> Sent {
    let Some(mut url) = url(webhook) else { return Sent::Failed("the stored URL is not valid".to_owned()) };
    let authorization = authorization(webhook, &url);
    // These fail only for a URL without a host, which the request refuses too.
    let _ = (url.set_username(""), url.set_password(None));
    url.set_fragment(None);
    let config = holm_http_client::config()
        .timeout_connect(Some(STEP_TIMEOUT))
        .timeout_global(Some(limit))
        .http_status_as_error(false)
        .user_agent(concat!("holmd/", env!("CARGO_PKG_VERSION")));
    let agent = holm_http_client::agent(config, Proxies::Leniently, trust(notice));
    let mut request = agent.post(url.as_str()).content_type("application/json");
    if let Some(authorization) = authorization {
        request = request.header(header::AUTHORIZATION, authorization);
    }
    let origin = origin(webhook);
    match request.send(body(webhook.format, notice)).map(|response| response.status()) {
        Ok(status) if status.is_success() => Sent::Accepted,
        Ok(status) => {
            Sent::Failed(format!("{origin} responded with {status}. {}", advice_for_status(status)))
        }
        Err(holm_http_client::Error::BadUri(_) | holm_http_client::Error::Http(_)) => {
            Sent::Failed(format!("the URL or the token for {origin} is not valid in a request"))
        }
        Err(error) => Sent::Failed(format!("cannot send to {origin}: {error}. {}", advice_for_error(&error))),
    }
}

fn authorization(webhook: &Webhook, url: &Url) -> Option<String> {
    if let Some(token) = &webhook.token {
        return Some(format!("Bearer {}", String::from_utf8_lossy(token.reveal())));
    }
    let login = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    (login != ":").then(|| format!("Basic {}", STANDARD.encode(Vec::from_iter(percent_decode_str(&login)))))
}

fn body(format: WebhookFormat, notice: &AlertNotice) -> String {
    match format {
        WebhookFormat::Json => serde_json::to_string(notice).expect("a notice is plain data"),
        WebhookFormat::Slack => {
            let mut notice = notice.clone();
            while notice.alerts.len() > 1 && chat_text(&notice).len() > CHAT_MAX {
                notice.alerts.pop();
                notice.omitted += 1;
            }
            serde_json::json!({ "text": chat_text(&notice) }).to_string()
        }
    }
}

fn chat_text(notice: &AlertNotice) -> String {
    // Chat servers interpret no mentions or links inside a code block, so no text may close it.
    let details = notice::text(notice).replace('`', "'");
    let text = format!("{}\n```\n{details}```", notice.summary);
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn advice_for_status(status: StatusCode) -> &'static str {
    match status.as_u16() {
        300..400 => "Holm does not follow redirects, so use the final URL",
        401 | 403 => "Check the URL and the token",
        400 | 415 | 422 => "Check that the receiver expects this format",
        404 | 405 | 410 => "Check the URL",
        _ => "Check the receiver",
    }
}

fn advice_for_error(error: &holm_http_client::Error) -> &'static str {
    match tls_error(error).is_some() {
        true => "Check the node's clock, and that its host trusts the server's certificate",
        false => "Check the URL, and the node's connection to the server",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notify::notice::tests::failures;

    #[test]
    fn chat_message_is_short_and_has_no_markup_from_users() {
        let body: serde_json::Value =
            serde_json::from_str(&body(WebhookFormat::Slack, &failures(50, 0, WebhookFormat::Slack)[0]))
                .unwrap();
        let text = body["text"].as_str().unwrap();
        assert!(text.contains("&lt;!channel&gt; &lt;img src=x&gt; &amp; co"), "{text}");
        assert_eq!(text.matches('`').count(), 6, "{text}");
        assert!(text.len() <= 3_500 && text.contains(" more alerts began or ended."), "{text}");
    }
}
