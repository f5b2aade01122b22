//! `holm openstack config`

use std::path::PathBuf;

use holm_api::openstack::{AUTH_PATH, PROJECT_SEPARATOR, REGION};
use holm_api::{
    AccessMode, AccessRole, AccessStatus, Cluster, Code, CreateAccessToken, OpenStackStatus, Project, Role,
};
use serde_json::{Value, json};

use super::PATH;
use crate::args::Format;
use crate::args::openstack::Config;
use crate::client::path;
use crate::commands::Context;
use crate::commands::access::token::{create_token, note_owner};
use crate::error::Error;
use crate::{contexts, output};

pub async fn run(cx: &Context, typed: Config) -> Result<(), Error> {
    let status: OpenStackStatus = cx.client.get(PATH).await?;
    if !status.enabled {
        let hint = Some("turn it on with `holm openstack enable`".to_owned());
        return Err(Error::Failed { detail: "the OpenStack API is off".into(), hint });
    }
    let role = AccessRole::from(typed.role);
    if role == AccessRole::Administrator {
        // Such a token names no project, so its creation would not detect a mistyped one.
        cx.client.get::<Project>(&path::of("projects", &cx.project, "")?).await?;
    }
    let is_closed = cx.client.get::<AccessStatus>("/v1/access").await?.mode == AccessMode::Closed;
    let cluster: Cluster = cx.client.get("/v1/cluster").await?;
    let certificate = status.ca_certificate.filter(|_| is_closed);
    // The file comes first, so that a failure leaves no token behind.
    let ca_file =
        certificate.as_ref().map(|pem| save(typed.ca_file.clone(), &cluster.name, pem)).transpose()?;
    let body = CreateAccessToken {
        name: typed.name,
        role,
        project: (role != AccessRole::Administrator).then(|| cx.project.clone()),
        ttl_s: typed.ttl.map(|ttl| ttl.as_secs()),
        certificate: None,
        cells: Vec::new(),
        person: None,
        service: false,
    };
    let (token, _) =
        create_token(&cx.client, &body).await.map_err(|error| explain_taken(error, &body.name))?;
    note_owner(&token);
    let urls = auth_urls(cx, cluster, if is_closed { "https" } else { "http" });
    let id = format!("{}{PROJECT_SEPARATOR}{}", token.name, cx.project);
    let mut cloud = json!({
        "auth_type": "v3applicationcredential",
        "auth": {"auth_url": urls.first(), "application_credential_id": id, "application_credential_secret": token.token},
        "region_name": REGION,
    });
    if let Some(file) = ca_file {
        cloud["cacert"] = Value::from(file.to_string_lossy());
    }
    let clouds = json!({"clouds": {&typed.cloud: cloud}});
    if cx.output.format == Format::Json {
        return output::print(&output::json(&clouds));
    }
    output::print(&(output::yaml(&clouds) + &comments(&urls, certificate.as_deref())))?;
    output::note(&format!(
        "Save this as ~/.config/openstack/clouds.yaml, and set OS_CLOUD={}. The secret of the access token {} will not be shown again.",
        typed.cloud, token.name
    ));
    Ok(())
}

/// The identity service of each node. The node that this command has reached comes first, and learners come last.
fn auth_urls(cx: &Context, mut cluster: Cluster, scheme: &str) -> Vec<String> {
    let reached = cx.client.answered().host_header();
    cluster.members.sort_by_key(|member| (member.api_addr != reached, member.role == Role::Learner));
    cluster.members.iter().map(|member| format!("{scheme}://{}{AUTH_PATH}", member.api_addr)).collect()
}

/// Clients accept a certificate only as a file. Returns its absolute path.
fn save(file: Option<PathBuf>, cluster: &str, pem: &str) -> Result<PathBuf, Error> {
    let file = file.map_or_else(
        || contexts::expect_file().map(|it| it.with_file_name(format!("{cluster}-ca.pem"))),
        Ok,
    )?;
    if std::fs::read(&file).is_ok_and(|earlier| !earlier.is_empty() && earlier != pem.as_bytes()) {
        return Err(Error::Failed {
            detail: format!("{} has other content than this cluster's certificate", file.display()),
            hint: Some(
                "choose another place with --ca-file, or delete the file if no client needs it".into(),
            ),
        });
    }
    let write = || {
        let file = std::path::absolute(&file)?;
        file.parent().map(std::fs::create_dir_all).transpose()?;
        std::fs::write(&file, pem).map(|()| file)
    };
    write().map_err(|error| {
        Error::usage(
            format!("cannot write {}: {error}", file.display()),
            "choose another place with --ca-file",
        )
    })
}

fn comments(urls: &[String], certificate: Option<&str>) -> String {
    let mut lines = Vec::new();
    if urls.len() > 1 {
        lines.push("Any other node can serve as the auth_url:");
        lines.extend(urls[1..].iter().map(String::as_str));
    }
    if let Some(pem) = certificate {
        lines.push(
            "On another machine, save this certificate without the # signs, and set cacert to its path:",
        );
        lines.extend(pem.lines());
    }
    lines.iter().map(|line| format!("# {line}\n")).collect()
}

fn explain_taken(error: Error, name: &str) -> Error {
    match error {
        Error::Problem(mut problem) if problem.code == Code::NameTaken => {
            problem.hint = Some(format!(
                "its secret cannot be shown again. Run `holm openstack config NAME` with another name, or revoke the token with \
                 `holm access token delete {name}`"
            ));
            Error::Problem(problem)
        }
        other => other,
    }
}
