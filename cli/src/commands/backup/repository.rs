//! `holm backup repository …`

use std::io::{self, BufRead, IsTerminal, Write};

use holm_api::backups::{
    BackupRepository, BackupWindow, CreateBackupRepository, IssueRecoverySheet, PatchBackupRepository,
    S3Settings,
};
use holm_api::text::count;
use holm_api::{Cluster, Deleted, Feature, ListQuery, Operation};
use holm_store::S3;
use hyper::Method;

use super::{begin, time_zone};
use crate::args::Format;
use crate::args::backups::repository::{Create, Limits, Set, Sheet, Verb};
use crate::client::path;
use crate::commands::Context;
use crate::commands::cluster::backup::ask;
use crate::commands::operation::wait::until_succeeded;
use crate::error::Error;
use crate::output::record::backups::{RecoverySheet, bandwidth, grace, hours, off_site, protection_warning};
use crate::output::record::operation::summary;
use crate::output::{self, Record};
use crate::store;

const COLLECTION: &str = "backup-repositories";
const LOOK: &str = "holm backup repository list";
const REVOKED: &str = "Earlier sheets are revoked, but the master key is unchanged. An earlier sheet still works with a copy or \
                       an earlier version of its key file. If a sheet was stolen, create a new repository.";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => Box::pin(create(cx, &typed)).await,
        Verb::List => cx.output.list(
            &cx.client.list::<BackupRepository>("/v1/backup-repositories", &ListQuery::default()).await?,
        ),
        Verb::Show { repository } => {
            cx.output.one(&cx.client.get::<BackupRepository>(&path::of(COLLECTION, &repository, "")?).await?)
        }
        Verb::Set(typed) => Box::pin(set(cx, &typed)).await,
        Verb::Sheet(typed) => Box::pin(issue_sheet(cx, &typed)).await,
        Verb::Test { repository } => Box::pin(test(cx, &repository)).await,
        Verb::Scan(typed) => {
            begin(cx, &path::of(COLLECTION, &typed.repository, "/scan")?, &(), typed.wait).await
        }
        Verb::TakeOver(typed) => {
            begin(cx, &path::of(COLLECTION, &typed.repository, "/take-over")?, &(), typed.wait).await
        }
        Verb::Delete { repository } => {
            let deleted: Deleted =
                cx.client.write(Method::DELETE, &path::of(COLLECTION, &repository, "")?, &(), LOOK).await?;
            cx.output.done(
                &deleted,
                &format!("repository {repository} removed from the cluster. Its files stay in the store"),
            )
        }
    }
}

async fn create(cx: &Context, typed: &Create) -> Result<(), Error> {
    let s3 = typed.location.starts_with(S3).then(s3_settings).transpose()?;
    let is_generated = !typed.existing && typed.passphrase_file.is_none();
    let mut body = CreateBackupRepository {
        off_site: typed.off_site,
        name: typed.name.clone(),
        location: typed.location.clone(),
        passphrase: if is_generated {
            holm_restic::new_passphrase()
        } else {
            ask(typed.passphrase_file.as_deref(), false)?
        },
        s3,
        existing: typed.existing,
        earlier_versions: typed.earlier_versions,
        bandwidth_bytes_per_s: typed.limits.bandwidth,
        window: window(&typed.limits),
    };
    let cluster: Cluster = cx.client.get("/v1/cluster").await?;
    // A script brings its own passphrase or captures the sheet. The answer must not finish a pending upgrade.
    if body.off_site.is_none()
        && is_generated
        && cx.output.format == Format::Table
        && cluster.version >= Feature::OffSite.version()
    {
        body.off_site = prompt_for_off_site(&typed.location)?;
    }
    let created = cx
        .client
        .for_store()
        .write::<BackupRepository>(Method::POST, "/v1/backup-repositories", &body, LOOK)
        .await;
    let repository = created.inspect_err(|error| {
        if is_generated && matches!(error, Error::OutcomeUnknown { .. }) {
            output::note(&format!("If the repository was created, its passphrase is {}", body.passphrase));
        }
    })?;
    if typed.existing {
        warn_of_nodes(&repository);
        return add_backups(cx, &repository).await;
    }
    let sheet = RecoverySheet::new(repository, cluster.name, is_generated.then_some(body.passphrase));
    print_sheet(cx, &sheet)?;
    output::warn(protection_warning(&sheet.repository).as_slice());
    warn_of_nodes(&sheet.repository);
    Ok(())
}

fn prompt_for_off_site(location: &str) -> Result<Option<bool>, Error> {
    let mut stderr = io::stderr();
    if !io::stdin().is_terminal() || !output::stdout_is_terminal() || !stderr.is_terminal() {
        return Ok(None);
    }
    Ok(ask_off_site(location, &mut io::stdin().lock(), &mut stderr)?)
}

/// Repeats the question until the answer is valid or empty.
fn ask_off_site(
    location: &str,
    input: &mut impl BufRead,
    prompt: &mut impl Write,
) -> io::Result<Option<bool>> {
    loop {
        write!(
            prompt,
            "Is {location} off site, so that it would survive a fire at the cluster? [y/n, Enter to skip] "
        )?;
        let mut line = String::new();
        input.read_line(&mut line)?;
        match line.trim().to_lowercase().as_str() {
            "y" | "yes" => return Ok(Some(true)),
            "n" | "no" => return Ok(Some(false)),
            "" => return Ok(None),
            _ => {}
        }
    }
}

fn print_sheet(cx: &Context, sheet: &RecoverySheet) -> Result<(), Error> {
    // The steps of a recovery run at the site, so they must not get --in-cell.
    if cx.output.format == Format::Table && cx.client.cell().is_some() {
        return output::print_bytes(sheet.detail(cx.output.now).as_bytes());
    }
    if cx.output.format == Format::Name {
        output::note_verbatim(&sheet.detail(cx.output.now));
    }
    cx.output.one(sheet)
}

fn warn_of_nodes(repository: &BackupRepository) {
    if !repository.node_problems.is_empty() {
        output::warn(&repository.node_problems);
        output::warn(&[node_advice(&repository.name)]);
    }
}

fn node_advice(name: &str) -> String {
    format!(
        "each node needs the store for its own VMs. Fix the cause, and run `holm backup repository test {name}`"
    )
}

async fn test(cx: &Context, name: &str) -> Result<(), Error> {
    let target = path::of(COLLECTION, name, "/test")?;
    let tested: BackupRepository = cx.client.for_store().write(Method::POST, &target, &(), LOOK).await?;
    if tested.node_problems.is_empty() {
        return cx.output.done(&tested, &format!("every node that needs repository {name} can use it"));
    }
    if cx.output.format != Format::Table {
        cx.output.one(&tested)?;
    }
    let (nodes, problems) = (count(tested.node_problems.len(), "node"), tested.node_problems.join("\n  "));
    Err(Error::Failed {
        detail: format!("{nodes} did not pass the test of repository {name}:\n  {problems}"),
        hint: Some(node_advice(name)),
    })
}

async fn issue_sheet(cx: &Context, typed: &Sheet) -> Result<(), Error> {
    let file = typed.passphrase_file.as_deref();
    let is_generated = file.is_none();
    let body = IssueRecoverySheet {
        passphrase: if is_generated { holm_restic::new_passphrase() } else { ask(file, false)? },
        revoke_earlier: typed.revoke_earlier,
    };
    let target = path::of(COLLECTION, &typed.repository, "/recovery-sheet")?;
    let cluster: Cluster = cx.client.get("/v1/cluster").await?;
    // If this command is interrupted, no other passphrase may be left.
    if is_generated && typed.revoke_earlier {
        output::note(&format!("Replacing all sheets. The new passphrase will be {}", body.passphrase));
    }
    let issued = cx.client.for_store().write::<BackupRepository>(Method::POST, &target, &body, LOOK).await;
    let repository = issued.inspect_err(|error| match error {
        Error::OutcomeUnknown { .. } if is_generated => {
            output::note(&format!("If the sheet was issued, its passphrase is {}", body.passphrase));
        }
        Error::Problem(problem) if is_generated && problem.field.as_deref() == Some("revoke_earlier") => {
            output::note(&format!("The passphrase of the new sheet is {}", body.passphrase));
        }
        _ => {}
    })?;
    print_sheet(cx, &RecoverySheet::new(repository, cluster.name, is_generated.then_some(body.passphrase)))?;
    cx.output.tell(if typed.revoke_earlier { REVOKED } else { "Earlier sheets stay valid." });
    Ok(())
}

async fn add_backups(cx: &Context, repository: &BackupRepository) -> Result<(), Error> {
    let (name, record) = (&repository.name, path::of(COLLECTION, &repository.name, "")?);
    let begun: Operation =
        cx.client.write(Method::POST, &format!("{record}/scan"), &(), "holm operation list").await?;
    let scanned = until_succeeded(cx, begun, std::time::Duration::MAX).await;
    let scanned = scanned.map_err(|error| {
        error.about(&format!("repository {name} was added, but needs `holm backup repository scan {name}`"))
    })?;
    cx.output.tell(&summary(&scanned));
    let added: BackupRepository = cx.client.get(&record).await?;
    cx.output.done(
        &BackupRepository { node_problems: repository.node_problems.clone(), ..added },
        &format!("repository {name} added, read-only"),
    )
}

async fn set(cx: &Context, typed: &Set) -> Result<(), Error> {
    let body = PatchBackupRepository {
        location: typed.location.clone(),
        s3: typed.credentials.then(s3_settings).transpose()?,
        passphrase: typed
            .test_passphrase
            .then(|| ask(typed.passphrase_file.as_deref(), false))
            .transpose()?,
        bandwidth_bytes_per_s: typed.limits.bandwidth.or(typed.no_bandwidth.then_some(0)),
        window: window(&typed.limits),
        remove_window: typed.no_window,
        grace_s: typed.grace,
        off_site: typed.off_site,
    };
    let target = path::of(COLLECTION, &typed.repository, "")?;
    let changed: BackupRepository = cx.client.for_store().write(Method::PATCH, &target, &body, LOOK).await?;
    if typed.credentials {
        output::warn(protection_warning(&changed).as_slice());
    }
    let result = match typed.test_passphrase {
        true => "opens with this passphrase".to_owned(),
        false => format!("changed. Bandwidth: {}. Window: {}", bandwidth(&changed), hours(&changed)),
    };
    let period = typed.grace.map(|_| format!(". Grace period: {}", grace(&changed))).unwrap_or_default();
    let shows_place = typed.off_site.is_some() || typed.location.is_some();
    let place = if shows_place { format!(". Off site: {}", off_site(&changed)) } else { String::new() };
    cx.output.done(&changed, &format!("repository {} {result}{period}{place}", changed.name))
}

fn window(typed: &Limits) -> Option<BackupWindow> {
    typed.window.clone().map(|(from, to)| BackupWindow {
        from,
        to,
        time_zone: time_zone(typed.time_zone.as_ref()),
    })
}

pub fn s3_settings() -> Result<S3Settings, Error> {
    let settings = store::bucket_settings()?;
    if settings.session_token.is_some() {
        let hint = "create a permanent access key for the backups, and unset AWS_SESSION_TOKEN";
        return Err(Error::usage("temporary credentials would expire, and the backups would stop", hint));
    }
    Ok(S3Settings {
        ca_bundle: settings.authorities.filter(|_| !settings.endpoint.starts_with("http:")),
        endpoint: settings.endpoint,
        region: Some(settings.region),
        access_key_id: settings.key,
        secret_access_key: settings.secret,
    })
}

#[cfg(test)]
mod tests {
    use super::ask_off_site;

    #[test]
    fn mistyped_answer_repeats_the_off_site_question() {
        for (typed, answer) in
            [("yse\nY\n", Some(true)), ("no\n", Some(false)), ("\ny\n", None), ("yse\n", None)]
        {
            let got = ask_off_site("/nas", &mut typed.as_bytes(), &mut Vec::<u8>::new()).unwrap();
            assert_eq!(got, answer, "{typed}");
        }
    }
}
