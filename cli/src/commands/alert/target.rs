//! `holm alert target …`

use std::time::Duration;

use holm_api::alert::{SmtpTls, TEST_TIMEOUT_S, WebhookFormat};
use holm_api::{AlertTarget, AlertTest, CreateAlertTarget, TestAlertTargetQuery};
use hyper::Method;

use crate::args::alert::{Create, Format, TargetVerb, Tls};
use crate::args::delete::Delete;
use crate::client::path;
use crate::commands::{Context, named};
use crate::error::Error;
use crate::output::note;
use crate::output::text::count;
use crate::secrets::read_secret;

const COLLECTION: &str = "alert-targets";

pub async fn run(cx: &Context, verb: TargetVerb) -> Result<(), Error> {
    match verb {
        TargetVerb::Create(typed) => create(cx, *typed).await,
        TargetVerb::List => {
            let targets = super::targets(cx).await?;
            cx.output.list(&targets)?;
            super::warn_about(&targets);
            Ok(())
        }
        TargetVerb::Show { target } => cx.output.one(&get(cx, &target).await?),
        TargetVerb::Test { target, node } => test(cx, &target, node).await,
        TargetVerb::Delete(typed) => delete(cx, &typed).await,
    }
}

async fn get(cx: &Context, name: &str) -> Result<AlertTarget, Error> {
    cx.client.get(&path::of(COLLECTION, name, "")?).await
}

/// Deletes targets, and reports the alerts that they will never receive.
async fn delete(cx: &Context, typed: &Delete) -> Result<(), Error> {
    let before = super::targets(cx).await?;
    named::delete(cx, COLLECTION, "alert target", typed).await?;
    let (deleted, kept): (Vec<_>, Vec<_>) = before.iter().partition(|it| typed.names.contains(&it.name));
    for AlertTarget { name, undelivered, .. } in deleted.iter().filter(|it| it.undelivered > 0) {
        let alerts = count(usize::try_from(*undelivered).unwrap_or(usize::MAX), "undelivered alert");
        note(&format!("warning: {name} had {alerts}, which it will not receive"));
    }
    if kept.is_empty() {
        note(super::TURN_ON);
    }
    Ok(())
}

async fn create(cx: &Context, typed: Create) -> Result<(), Error> {
    let body = CreateAlertTarget {
        name: typed.name,
        url: typed.url_file.map(|file| read_secret("--webhook-file", &file)).transpose()?.or(typed.url),
        format: typed.format.map(|format| match format {
            Format::Json => WebhookFormat::Json,
            Format::Slack => WebhookFormat::Slack,
        }),
        token: typed.token.map(|file| read_secret("--token-file", &file)).transpose()?,
        to: typed.to,
        server: typed.server,
        from: typed.from,
        tls: typed.tls.map(|tls| match tls {
            Tls::Starttls => SmtpTls::Starttls,
            Tls::Implicit => SmtpTls::Implicit,
            Tls::None => SmtpTls::None,
        }),
        user: typed.user,
        password: typed.password.map(|file| read_secret("--password-file", &file)).transpose()?,
        replace: typed.replace,
    };
    let look = format!("holm alert target show {}", body.name);
    let target: AlertTarget = cx.client.write(Method::POST, "/v1/alert-targets", &body, &look).await?;
    let (name, verb) = (&target.name, if body.replace { "saved" } else { "created" });
    cx.output
        .done(&target, &format!("alert target {name} {verb}. Check it with `holm alert target test {name}`"))
}

async fn test(cx: &Context, name: &str, node: Option<String>) -> Result<(), Error> {
    let target = get(cx, name).await?;
    cx.output.tell(&format!(
        "sending a test message to {}, which can take up to {TEST_TIMEOUT_S} seconds",
        target.server
    ));
    // With several endpoints, the client would give up on a slow attempt and send the message again.
    let patient = cx
        .client
        .with_endpoints(vec![cx.client.answered().clone()])
        .with_retry_limit(Duration::from_secs(TEST_TIMEOUT_S + 10));
    let route = path::with_query(&path::of(COLLECTION, name, "/test")?, &TestAlertTargetQuery { node }, &[]);
    let test: AlertTest = patient.write(Method::POST, &route, &(), "holm alert target list").await?;
    match &test.problem {
        None => {
            cx.output.done(&test, &format!("{} accepted the test message from {}", target.server, test.node))
        }
        Some(problem) => Err(Error::Failed {
            detail: format!("the test from {} failed: {problem}", test.node),
            hint: Some(format!(
                "to change the settings, run `holm alert target create {name} --replace` with all options"
            )),
        }),
    }
}
