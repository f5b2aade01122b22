//! The addresses of a top and the secrets of its cells.

use holm_model::command::TopLinkChange;
use holm_model::line::{RecoveryGrant, RegisteredNode, Roster};
use holm_model::network::HostLan;
use holm_model::secret::{Digest, Secret};
use holm_model::top_link::{SecretRenewal, TopAddresses, TopLink};
use holm_model::{ClusterId, Command, Entry, State};

use super::{cells, committed, entry, uuid};

fn addresses() -> Vec<String> {
    vec!["top:7460".to_owned()]
}

fn secret() -> Secret {
    Secret::new(vec![1])
}

fn grant() -> RecoveryGrant {
    RecoveryGrant {
        generation: 2,
        group: ClusterId(uuid(2)),
        node: "n1".into(),
        ticket: uuid(3),
        replaces: Some(uuid(4)),
    }
}

pub fn commands() -> Vec<Command> {
    vec![Command::ChangeTopLink(TopLinkChange::SetStandby(addresses()))]
}

#[test]
fn changes_are_read_and_written_unchanged() {
    let digest = Digest::of(b"a");
    let fingerprint = Some(digest);
    for (name, change) in [
        (
            "replace",
            TopLinkChange::ReplaceSecret { cell: ClusterId(uuid(1)), former: digest, secret: digest },
        ),
        ("follow", TopLinkChange::Follow { nodes: addresses(), standby: addresses(), fingerprint }),
        (
            "reconnect",
            TopLinkChange::Reconnect { address: "top:1".into(), fingerprint, secret: Some(secret()) },
        ),
        ("prepare", TopLinkChange::PrepareSecret(secret())),
        (
            "repair",
            TopLinkChange::PermitRepair {
                cell: ClusterId(uuid(1)),
                node: "n1".into(),
                repair: "recover".into(),
                recovery: Some(grant()),
            },
        ),
        ("confirm", TopLinkChange::ConfirmSecret(digest)),
    ] {
        let entry = entry(Command::ChangeTopLink(change));
        let committed = committed(&format!("entry-ChangeTopLink-{name}.mp"), &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn link_is_read_and_written_unchanged() {
    let mut state = State::default();
    let TopLink { standby, addresses: known, renewal } = &mut state.top_link;
    *standby = addresses();
    *known = TopAddresses {
        given: Some("top:1".into()),
        nodes: addresses(),
        standby: addresses(),
        former_names: addresses(),
    };
    *renewal = SecretRenewal { is_due: true, next: Some(secret()), former: vec![secret()] };
    cells::check("snapshot-top-link.mp", &state);
}

#[test]
fn roster_and_lans_are_read_and_written_unchanged() {
    let nodes = vec![RegisteredNode {
        id: holm_model::NodeId(1),
        name: "n1".into(),
        key: Some(Digest::of(b"a")),
        up: true,
    }];
    let gateway = Some([10, 0, 0, 1].into());
    let lan = HostLan { addresses: vec!["10.0.0.2/24".parse().unwrap()], gateway, responding: gateway };
    let Some(Command::ReportNode(mut node)) =
        super::samples().into_iter().find(|it| it.name() == "ReportNode")
    else {
        panic!()
    };
    node.report.lans.insert(holm_model::NetworkId(uuid(1)), lan);
    let Some(Command::ReportCell(mut cell)) =
        cells::commands().into_iter().find(|it| it.name() == "ReportCell")
    else {
        panic!()
    };
    let mut saved = cell.clone();
    saved.summary.as_mut().unwrap().repository = Some("s3://backups/berlin".into());
    let mut with_volumes = cell.clone();
    with_volumes.summary.as_mut().unwrap().newest_volumes =
        vec![(holm_model::VolumeId(uuid(2)), "ledger".into())];
    cell.summary.as_mut().unwrap().roster = Some(Roster { generation: 2, nodes });
    for (name, command) in [
        ("ReportNode-lans", Command::ReportNode(node)),
        ("ReportCell-roster", Command::ReportCell(cell)),
        ("ReportCell-repository", Command::ReportCell(saved)),
        ("ReportCell-volumes", Command::ReportCell(with_volumes)),
    ] {
        let entry = entry(command);
        let committed = committed(&format!("entry-{name}.mp"), &entry.encode());
        assert_eq!((entry.encode(), Entry::decode(&committed).unwrap()), (committed, entry));
    }
}

#[test]
fn grants_and_outdated_leases_are_read_and_written_unchanged() {
    let records = [cells::token(), cells::commands().remove(0), super::networks::commands().remove(0)];
    let mut state = cells::state_under(10, super::samples().into_iter().take(2).chain(records));
    let (mut cell, mut network) =
        (state.cells.cells.values().next().unwrap().clone(), state.networks.values().next().unwrap().clone());
    cell.recoveries.push(grant());
    network.outdated_leases.insert(super::vm(), (1, holm_model::Timestamp(5)));
    state.cells.cells.insert(cell.id, cell);
    state.networks.insert(network.id, network);
    cells::check("snapshot-repairs.mp", &state);
}

#[test]
fn adoptions_of_cells_are_read_and_written_unchanged() {
    use holm_model::command::AdoptionChange;
    use holm_model::workflow::{CellAdoption, Ending, Purpose};

    let join @ Command::AddCell(holm_model::command::AddCell { cell, .. }) = cells::commands().remove(0)
    else {
        panic!()
    };
    let purposes = [
        Purpose::FurtherNode(cell),
        Purpose::Replacement { cell, is_stolen: true },
        Purpose::NewCell { labels: [("region".into(), "north".into())].into(), cell: Some(cell) },
    ];
    let begin = |(at, purpose)| {
        let name = if matches!(purpose, Purpose::NewCell { .. }) { "cell3" } else { "berlin" }.to_owned();
        let (spare_id, step, warnings) = (format!("{at}"), "waiting".into(), vec!["late".into()]);
        let adoption = CellAdoption {
            spare_id,
            name,
            purpose,
            secret: Digest([at; 32]),
            stolen_keys: vec![Digest([9; 32])],
            step,
            warnings,
        };
        Command::ChangeAdoption(AdoptionChange::BeginOfCell(Box::new(adoption)))
    };
    let begun = Vec::from_iter((1..).zip(purposes).map(begin));
    let report = AdoptionChange::ReportOfCell {
        began: holm_model::Revision(7),
        cluster: Some(cell),
        step: "done".into(),
        warnings: Vec::new(),
        ending: Some(Ending::Succeeded),
    };
    for (name, command) in [("cell", begun[2].clone()), ("report", Command::ChangeAdoption(report))] {
        let entry = entry(command);
        let committed = committed(&format!("entry-ChangeAdoption-{name}.mp"), &entry.encode());
        assert_eq!((entry.encode(), Entry::decode(&committed).unwrap()), (committed, entry));
    }
    let state = cells::state_under(
        10,
        super::samples().into_iter().take(2).chain([cells::token(), join]).chain(begun),
    );
    assert_eq!((state.workflows.running.len(), state.access.join_tokens.len()), (2, 0));
    cells::check("snapshot-cell-adoptions.mp", &state);
}
