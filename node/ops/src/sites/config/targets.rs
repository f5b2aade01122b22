//! Alert targets in the form of a site file.

use holm_api::CreateAlertTarget;
use holm_model::State;
use holm_model::alert::Channel;
use holm_site_file::{Config, ConfigKind};
use serde_json::json;

use super::values::{inherit, revealed, typed};
use crate::alerts::channel;
use crate::{Failure, Result};

pub fn shown(name: &str, channel: &Channel) -> Config {
    let values = match channel {
        Channel::Webhook(it) => json!({
            "name": name,
            "url": revealed(&it.url),
            "format": it.format,
            "token": it.token.as_ref().map(revealed),
        }),
        Channel::Email(it) => {
            let host = if it.host.contains(':') { format!("[{}]", it.host) } else { it.host.clone() };
            json!({
                "name": name,
                "to": it.to,
                "server": format!("{host}:{}", it.port),
                "from": it.from,
                "tls": it.tls,
                "user": it.login.as_ref().map(|login| &login.0),
                "password": it.login.as_ref().map(|login| revealed(&login.1)),
            })
        }
    };
    Config::new(ConfigKind::AlertTarget, values)
}

pub fn canonical(state: &State, it: &mut Config) -> Result<()> {
    let has = |key: &str| it.values.contains_key(key);
    // A file that gives the URL describes the whole webhook, so that it can remove a token.
    let secrets: &[&str] = match (has("url"), has("to"), has("user")) {
        (false, false, _) => &["url", "token"],
        (false, true, true) => &["password"],
        _ => &[],
    };
    if let Some(present) = state.alerts.targets.get(it.name()) {
        inherit(it, &shown(&present.name, &present.channel), secrets);
    }
    let body: CreateAlertTarget = typed(it)?;
    if body.url.is_none() && body.to.is_empty() {
        return Err(Failure::missing("url_file", "is required for a new webhook. For email, set `to`"));
    }
    if body.url.is_none() && body.user.is_some() && body.password.is_none() {
        return Err(Failure::missing("password_file", "is required with `user`"));
    }
    *it = shown(&body.name, &channel::of(&body)?);
    Ok(())
}
