//! `holm access sso …` and `holm access group …`

use std::fs::File;
use std::path::Path;

use holm_api::sso::{
    BeginSsoTrial, FinishSsoTrial, SetSso, SetSsoGroup, SsoAttempt, SsoGroup, SsoStatus, SsoTrial,
};
use holm_api::web_name::PEM_BYTES_MAX;
use holm_api::{Deleted, List};
use hyper::Method;

use crate::args::sso::{GroupVerb, Options, Set, SetGroup, Try, Verb};
use crate::client::path;
use crate::commands::Context;
use crate::commands::login::redirect::{self, Redirect};
use crate::error::Error;
use crate::secrets::{read_secret, refuse_private_key};
use crate::{output, text_file};

const PATH: &str = "/v1/sso";
const LOOK: &str = "holm access sso show";
const GROUPS: &str = "sso/groups";
const LOOK_AT_GROUPS: &str = "holm access group list";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Set(typed) => set(cx, typed).await,
        Verb::Try(typed) => try_sign_in(cx, typed).await,
        Verb::Show => {
            let status: SsoStatus = cx.client.get(PATH).await?;
            output::warn(&status.warnings);
            cx.output.one(&status)
        }
        Verb::Remove => {
            let status: SsoStatus = cx.client.write(Method::DELETE, PATH, &(), LOOK).await?;
            cx.output
                .done(&status, "single sign-on is off, and its sign-ins have ended. Access tokens stay valid")
        }
    }
}

fn settings(issuer: String, client_id: String, typed: Options) -> Result<SetSso, Error> {
    let secret = typed.client_secret.map(|file| read_secret("--client-secret-file", &file)).transpose()?;
    let authority = typed.ca_certificate.as_deref().map(read_authority).transpose()?;
    Ok(SetSso {
        issuer,
        client_id,
        client_secret: secret.or(typed.no_client_secret.then(String::new)),
        ca_certificate: authority.or(typed.no_ca_certificate.then(String::new)),
        scopes: Some(typed.scopes).filter(|scopes| !scopes.is_empty()),
        groups_claim: typed.groups_claim,
        groups_separator: typed.groups_separator,
        dry_run: false,
    })
}

async fn try_sign_in(cx: &Context, typed: Try) -> Result<(), Error> {
    let (issuer, client_id) = match typed.issuer.zip(typed.client_id) {
        Some(given) => given,
        None => {
            let saved = cx.client.get::<SsoStatus>(PATH).await?.sso.ok_or_else(|| {
                let hint = "give the settings to try, as in `holm access sso try ISSUER --client-id ID`";
                Error::usage("this cluster has no single sign-on yet", hint)
            })?;
            (saved.issuer, saved.client_id)
        }
    };
    let (settings, client) = (Some(settings(issuer, client_id, typed.options)?), cx.client.for_store());
    let listener = redirect::listen().await?;
    let begin = BeginSsoTrial { settings, loopback_port: Some(listener.local_addr()?.port()) };
    let begun: SsoAttempt = client.send_once(Method::POST, "/v1/sso/trial", &begin).await?;
    let redirect = Redirect::after_showing(&listener, &begun, typed.no_browser).await?;
    let finish =
        FinishSsoTrial { settings: begin.settings, attempt: begun.attempt, response: redirect.query.clone() };
    let trial = client.send_once::<SsoTrial>(Method::POST, "/v1/sso/trial/result", &finish).await;
    redirect.show("The trial has ended. Close this tab, and read the result in your terminal.").await;
    let trial = trial?;
    cx.output.one(&trial)?;
    output::warn(&trial.warnings);
    if let Some(refusal) = trial.refusal {
        return Err(Error::failed(format!("this person would be refused: {refusal}")));
    }
    cx.output.tell("nothing was saved. To save new settings, give the same options to `holm access sso set`");
    Ok(())
}

async fn set(cx: &Context, typed: Set) -> Result<(), Error> {
    let body = SetSso { dry_run: typed.dry_run, ..settings(typed.issuer, typed.client_id, typed.options)? };
    // The node responds only after several requests to the provider.
    let status: SsoStatus = cx.client.for_store().write(Method::PUT, PATH, &body, LOOK).await?;
    output::warn(&status.warnings);
    let uri = status.redirect_uri.as_deref().unwrap_or_default();
    let sentence = if body.dry_run {
        format!("the test found no fault, and the settings were not saved. The redirect URI is {uri}")
    } else {
        format!("single sign-on is set up with the redirect URI {uri}. Test it with `holm access sso try`")
    };
    cx.output.done(&status, &sentence)
}

fn read_authority(file: &Path) -> Result<String, Error> {
    let text = File::open(file).and_then(|it| text_file::read(it, PEM_BYTES_MAX as u64));
    let text = text.map_err(Error::file("read", file))?;
    let (what, hint) =
        (format!("--ca-certificate {}", file.display()), "use a PEM file with only certificates");
    refuse_private_key(&what, &text, hint)?;
    // The API takes an empty text as the request to remove the authority.
    if text.trim().is_empty() { Err(Error::usage(format!("{what} is empty"), hint)) } else { Ok(text) }
}

pub async fn run_group(cx: &Context, verb: GroupVerb) -> Result<(), Error> {
    match verb {
        GroupVerb::Set(typed) => set_group(cx, typed).await,
        GroupVerb::List => {
            let groups = cx.client.get::<List<SsoGroup>>("/v1/sso/groups").await?.items;
            cx.output.list(&groups)?;
            groups.iter().for_each(|group| output::warn(&group.warnings));
            Ok(())
        }
        GroupVerb::Delete { group, missing } => {
            let target = path::of(GROUPS, &group, "")?;
            match cx.client.write::<Deleted>(Method::DELETE, &target, &(), LOOK_AT_GROUPS).await {
                Err(error) if missing.ignores(&error) => Ok(()),
                deleted => cx.output.done(&deleted?, &format!("group {group} no longer has rights")),
            }
        }
    }
}

async fn set_group(cx: &Context, SetGroup { group, role, project, cells }: SetGroup) -> Result<(), Error> {
    let (target, body) = (path::of(GROUPS, &group, "")?, SetSsoGroup { role: role.into(), project, cells });
    let set: SsoGroup = cx.client.write(Method::PUT, &target, &body, LOOK_AT_GROUPS).await?;
    output::warn(&set.warnings);
    let project =
        set.project.as_ref().map_or_else(|| "all projects".to_owned(), |it| format!("project {it}"));
    let labels: Vec<String> = set.cells.iter().map(ToString::to_string).collect();
    let cells = if labels.is_empty() {
        String::new()
    } else {
        format!(", in the cells with {}", labels.join(" and "))
    };
    cx.output.done(&set, &format!("group {group} has the role {} for {project}{cells}", set.role.as_str()))
}
