//! `/os-keypairs`. In Holm a key pair belongs to the project, not to the user.

use axum::http::StatusCode;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use holm_api::CreateKeypair;
use holm_model::guest::Keypair;
use holm_model::{Kind, State};
use holm_node_ops::{Failure, Result, keypairs};
use holm_node_server::Route;
use md5::{Digest, Md5};
use serde_json::{Value, json};

use crate::call::{Call, Reply, accepted, no_content, ok, reply};
use crate::fields::unsupported;
use crate::formats::microseconds;
use crate::listing;

const OWNER: &str = "a key pair belongs to the project in Holm, not to a user";

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/os-keypairs", list, Reader, Project),
        endpoint!(POST, "/os-keypairs", create, Operator, Project => "Create {key_pair}"),
        endpoint!(GET, "/os-keypairs/{id}", show, Reader, Project),
        endpoint!(DELETE, "/os-keypairs/{id}", delete, Operator, Project => "Delete {key_pair=id}"),
    ]
}

/// Nova's fingerprint: the MD5 of the key, with colons. The line may have options before the key.
fn fingerprint(line: &str) -> String {
    let data = line
        .split(' ')
        .filter(|word| word.starts_with("AAAA"))
        .find_map(|word| BASE64_STANDARD.decode(word).ok());
    Md5::digest(data.unwrap_or_default())
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .join(":")
}

fn summary(call: &Call, key: &Keypair) -> Value {
    let mut summary =
        json!({"name": key.name, "public_key": key.public_key, "fingerprint": fingerprint(&key.public_key)});
    if call.version >= 2 {
        summary["type"] = "ssh".into();
    }
    summary
}

fn find<'a>(call: &Call, state: &'a State, name: &str) -> Result<&'a Keypair> {
    let found = state.keypairs.get(&(call.project.name().to_owned(), name.to_owned()));
    found.ok_or_else(|| Failure::not_found(Kind::Keypair, name))
}

/// An administrator who names another user would otherwise get the keys of the own project.
fn check_user(call: &Call) -> Result<()> {
    let own = &call.login()?.user;
    if call.asked("user_id").is_some_and(|user| user != own) { Err(unsupported(OWNER)) } else { Ok(()) }
}

async fn list(call: &Call) -> Reply {
    check_user(call)?;
    let state = &call.read().await?.state;
    let (keys, next) =
        listing::page(call, state.keypairs_of(call.project.name()).collect(), &|key| key.name.clone())?;
    let mut body =
        json!({"keypairs": keys.iter().map(|key| json!({"keypair": summary(call, key)})).collect::<Value>()});
    if let Some(next) = next {
        body["keypairs_links"] = listing::next_links(call, &next);
    }
    ok(body)
}

async fn show(call: &Call) -> Reply {
    check_user(call)?;
    let state = &call.read().await?.state;
    let key = find(call, state, call.id())?;
    let mut record = summary(call, key);
    for (name, value) in [
        ("id", json!(key.revision)),
        ("user_id", json!(call.login()?.user)),
        ("created_at", json!(microseconds(key.created_at))),
        ("updated_at", Value::Null),
        ("deleted_at", Value::Null),
        ("deleted", json!(false)),
    ] {
        record[name] = value;
    }
    ok(json!({"keypair": record}))
}

async fn create(call: &Call) -> Reply {
    let (mut fields, user, intent) = (call.fields("keypair").await?, &call.login()?.user, call.intent());
    let (public_key, private_key) = match fields.take("public_key")? {
        Some(given) => (given, None),
        None => keypairs::generate().map(|(public, private)| (public, Some(private)))?,
    };
    let body = CreateKeypair { name: fields.need_text("name")?, public_key };
    fields.one_of("type", &["ssh"], "Holm stores only SSH keys")?;
    fields.one_of("user_id", &[user], OWNER)?;
    fields.finish()?;
    let accepted = call.retry(|| keypairs::create(&call.app, &intent, &body)).await?;
    let mut record = summary(call, find(call, &accepted.published.state, &body.name)?);
    record["user_id"] = json!(user);
    if let Some(private_key) = private_key {
        record["private_key"] = private_key.into();
    }
    reply(if call.version >= 2 { StatusCode::CREATED } else { StatusCode::OK }, &json!({"keypair": record}))
}

async fn delete(call: &Call) -> Reply {
    check_user(call)?;
    let intent = call.intent();
    call.retry(|| keypairs::delete(&call.app, &intent, call.id())).await?;
    if call.version >= 2 { no_content() } else { accepted() }
}
