//! The command and the record of the web name.

use holm_model::alert::{AlertKind, Subject};
use holm_model::command::{ChangeAlerts, SetWebName};
use holm_model::secret::{Certificate, Secret};
use holm_model::web_name::{Validity, WebName};
use holm_model::{Command, Revision, State, Timestamp};

fn web() -> WebName {
    WebName {
        name: "holm.example.com".into(),
        port: 443,
        chain: vec![Certificate::new(vec![1])],
        key: Secret::new(vec![2]),
        validity: Validity { from: Timestamp(3), until: Timestamp(4) },
    }
}

pub fn commands() -> Vec<Command> {
    vec![Command::SetWebName(SetWebName { web: Some(web()), proxies: Default::default() })]
}

#[test]
fn removal_and_record_are_read_and_written_unchanged() {
    super::screens::check(
        "remove",
        Command::SetWebName(SetWebName { web: None, proxies: Default::default() }),
    );
    let mut state = State::default();
    state.access.web = Some(web());
    super::cells::check("snapshot-web-name.mp", &state);
}

#[test]
fn alerts_are_read_and_written_unchanged() {
    let kinds = [AlertKind::CertificateExpiring, AlertKind::CertificateExpired, AlertKind::WebUnavailable];
    let raise = kinds.map(|kind| ((kind, Subject::Cluster), "cause".into())).to_vec();
    let change = ChangeAlerts { leadership: Revision(40), raise, resolve: Vec::new() };
    super::screens::check("web", Command::ChangeAlerts(change));
}
