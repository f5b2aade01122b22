//! Tests, stores and removes the receivers of the audit log.

use std::path::Path;
use std::time::Duration;

use holm_api::Code;
use holm_api::log_server::{DEFAULT_PORT, LogServerStatus, SetLogServer};
use holm_api::web_name::PEM_BYTES_MAX;
use holm_model::State;
use holm_model::access::{AccessMode, AccessRole, AuditExport, ClientCertificate, LogServer};
use holm_model::alerts::failing_export;
use holm_model::command::AuditExportChange;
use holm_model::secret::Certificate;
use holm_node_base::app::App;
use holm_node_base::audit::export::syslog::Syslog;
use holm_node_base::audit::export::{Message, journal, sender};
use holm_node_base::audit::gaps::sends_no_records;
use holm_node_base::web::pem::{self, Refusal};
use holm_wording::Worded;
use rustls::pki_types::{CertificateDer, ServerName};

use crate::{Accepted, Basis, Failure, Intent, Result, perform, run_blocking, timestamp};

const TEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Clients repeat a request after five seconds.
const END_TIMEOUT: Duration = Duration::from_secs(3);

pub async fn set(app: &App, intent: &Intent, body: &SetLogServer) -> Result<Accepted> {
    check_request(intent)?;
    let export = validated(body)?;
    let test = [message(app, intent, "Test the log server")];
    let refused = |cause: String| {
        Failure::new(Code::WrongState, format!("the settings were not saved, because {cause}"))
    };
    if let Some(server) = export.server.clone() {
        let syslog = run_blocking(move || Syslog::new(&server)).await?.map_err(refused)?;
        let hint = "check that it accepts syslog over TLS on this port. Give its authority with `--ca-certificate FILE`, and a client certificate with `--certificate FILE --key FILE`";
        syslog.send(&test, TEST_TIMEOUT).await.map_err(|cause| refused(cause).hint(hint))?;
    }
    if export.to_journal {
        let sent = journal::send(Path::new(journal::SOCKET), &test).await;
        sent.map_err(|cause| refused(cause).hint("check `systemctl status systemd-journald` on the node"))?;
    }
    let before = app.raft.state().state.access.audit_export.clone();
    let accepted =
        perform(&app.raft, intent, Basis::Local, |_| Ok(AuditExportChange::Set(export.clone()).into()))
            .await?;
    announce_end(app, intent, before.as_deref(), &export).await;
    Ok(accepted)
}

fn message(app: &App, intent: &Intent, summary: &str) -> Message {
    let published = app.raft.state();
    let cluster = published.state.cluster.as_ref().map_or("", |it| &it.name);
    Message::direct(
        cluster,
        &app.audit.store().own.name,
        timestamp(app.raft.now()),
        &intent.caller.name,
        summary,
    )
}

/// The record of this request no longer reaches a former receiver, so an intruder could otherwise end the export unseen.
async fn announce_end(app: &App, intent: &Intent, before: Option<&AuditExport>, now: &AuditExport) {
    let Some(before) = before else { return };
    let end = [message(app, intent, "End the export of the audit log")];
    let mut results = Vec::new();
    if let Some(server) = before.server.clone().filter(|it| !now.receivers().contains(&it.address())) {
        results.push(match run_blocking(move || Syslog::new(&server)).await {
            Ok(Ok(syslog)) => syslog.send(&end, END_TIMEOUT).await,
            Ok(Err(cause)) => Err(cause),
            Err(failure) => Err(failure.detail),
        });
    }
    if before.to_journal && !now.to_journal {
        results.push(journal::send(Path::new(journal::SOCKET), &end).await);
    }
    for cause in results.into_iter().filter_map(std::result::Result::err) {
        tracing::warn!(cause, "cannot tell a former receiver that the export of the audit log has ended");
    }
}

pub async fn remove(app: &App, intent: &Intent) -> Result<Accepted> {
    check_request(intent)?;
    let before = app.raft.state().state.access.audit_export.clone();
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        // The command would finish an upgrade although it changes nothing.
        if state.access.audit_export.is_none() {
            return Err(Failure::new(Code::NotFound, "the audit log is not exported"));
        }
        Ok(AuditExportChange::Set(AuditExport::default()).into())
    })
    .await?;
    announce_end(app, intent, before.as_deref(), &AuditExport::default()).await;
    Ok(accepted)
}

fn check_request(intent: &Intent) -> Result<()> {
    intent.require(AccessRole::Administrator)?;
    intent.caller.require_all_cells("changing the log server")?;
    intent.refuse_if_match()
}

pub fn status(state: &State) -> LogServerStatus {
    let (export, node) = (state.access.audit_export.as_deref(), sender(state));
    let server = export.and_then(|it| it.server.as_ref());
    let silent = state.cells.cells.values().filter(|cell| export.is_some() && sends_no_records(cell));
    let silent = silent.map(|cell| {
        format!("cell {} sends no records to its top before release 0.6.0. Upgrade it", cell.name)
    });
    let has_client_certificate = server.is_some_and(|it| it.client.is_some());
    let exposure = "the cluster is open, so anyone who reaches a node can read the key in a cluster backup. Run `holm access close`";
    let exposure =
        (has_client_certificate && state.access.mode != AccessMode::Closed).then(|| exposure.to_owned());
    LogServerStatus {
        server: server.map(LogServer::address),
        has_ca_certificate: server.is_some_and(|it| !it.authorities.is_empty()),
        has_client_certificate,
        journal: export.is_some_and(|it| it.to_journal),
        node: node.map(|it| it.name.clone()),
        warnings: failing_export(state).iter().map(Worded::worded).chain(silent).chain(exposure).collect(),
        revision: state.revision.0,
    }
}

fn validated(body: &SetLogServer) -> Result<AuditExport> {
    let files =
        [("ca_certificate", &body.ca_certificate), ("certificate", &body.certificate), ("key", &body.key)];
    let mut given = files.into_iter().filter_map(|(field, text)| Some((field, text.as_ref()?)));
    let Some(address) = &body.server else {
        return match given.next() {
            Some((field, _)) => Err(Failure::invalid(field, "needs a server")),
            None if body.journal => Ok(AuditExport { to_journal: true, server: None }),
            None => Err(Failure::missing("server", "is required, unless the records go only to the journal")),
        };
    };
    if let Some((field, _)) = given.find(|(_, text)| text.len() > PEM_BYTES_MAX) {
        return Err(Failure::invalid(field, format!("must have at most {PEM_BYTES_MAX} bytes")));
    }
    let (host, port) = host_and_port(address).ok_or_else(|| {
        Failure::invalid("server", "must be HOST or HOST:PORT, such as logs.example.com:6514")
    })?;
    let stored = |all: &[CertificateDer<'_>]| all.iter().map(|der| Certificate::new(der.to_vec())).collect();
    let authorities = body.ca_certificate.as_deref().map(pem::certificates).transpose();
    let authorities = authorities.map_err(|refusal| Failure::invalid("ca_certificate", refusal))?;
    let client = match (&body.certificate, &body.key) {
        (None, None) => None,
        (None, Some(_)) => return Err(Failure::missing("certificate", "is required with a key")),
        (Some(certificate), key) => {
            let read = pem::read(certificate, key.as_ref().unwrap_or(certificate));
            let (certified, key) =
                read.map_err(|refusal: Refusal| Failure::invalid(refusal.field(), refusal))?;
            Some(ClientCertificate { chain: stored(&certified.cert), key })
        }
    };
    let server = LogServer { host, port, authorities: stored(&authorities.unwrap_or_default()), client };
    Ok(AuditExport { to_journal: body.journal, server: Some(server) })
}

fn host_and_port(text: &str) -> Option<(String, u16)> {
    let text = text.trim().to_ascii_lowercase();
    let text = text.strip_prefix("tls://").unwrap_or(&text);
    let is_host = |host: &str| ServerName::try_from(host).is_ok();
    let (host, port) = match text.rsplit_once(':').filter(|_| !is_host(text) && !text.ends_with(']')) {
        Some((host, port)) => (host, port.parse().ok().filter(|port| *port != 0)?),
        None => (text, DEFAULT_PORT),
    };
    let host = host.trim_matches(['[', ']']);
    is_host(host).then(|| (host.to_owned(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_is_a_host_with_an_optional_port() {
        for (text, expected) in [
            (" Logs.example.com", Some(("logs.example.com", 6514))),
            ("tls://192.0.2.7:10514", Some(("192.0.2.7", 10514))),
            ("[2001:db8::7]:514", Some(("2001:db8::7", 514))),
            ("2001:db8::7", Some(("2001:db8::7", 6514))),
            ("udp://logs.example.com", None),
            ("logs.example.com:0", None),
            ("", None),
        ] {
            assert_eq!(host_and_port(text), expected.map(|(host, port)| (host.to_owned(), port)), "{text}");
        }
    }
}
