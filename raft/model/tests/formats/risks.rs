//! The command and the record of accepted risks.

use std::collections::BTreeMap;

use holm_model::accepted_risk::{AcceptedRisk, DataAtRisk, Exposure, Extent, LossKind, Weakness};
use holm_model::command::RiskChange;
use holm_model::{Command, Entry, State, Timestamp, VolumeId};

use super::{cells, committed, entry, uuid, vm};

fn exposure() -> Exposure {
    let weaknesses = [
        Weakness::NoFailover,
        Weakness::OldBackup,
        Weakness::PartialBackup,
        Weakness::UnknownPlace,
        Weakness::Downloaded,
        Weakness::UnconfirmedSheet,
        Weakness::UnverifiedStore,
        Weakness::FailedDrill,
        Weakness::MissingImage,
    ];
    Exposure { data: DataAtRisk::SomeDisks, weaknesses: weaknesses.into(), extent: None }
}

pub fn commands() -> Vec<Command> {
    let risks = [(LossKind::Site, exposure())].into();
    vec![Command::ChangeRisks(RiskChange::Accept { vm: vm(), risks, reason: "a test VM".into() })]
}

#[test]
fn revocation_is_read_and_written_unchanged() {
    let entry = entry(Command::ChangeRisks(RiskChange::Revoke { vm: vm(), losses: LossKind::ALL.into() }));
    let committed = committed("entry-ChangeRisks-revoke.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn extent_is_read_and_written_unchanged() {
    let extent = Some(Extent { disks: [(vm().into(), 2)].into(), backup_at: Some(Timestamp(4)) });
    let risks = [(LossKind::Site, Exposure { extent, ..exposure() })].into();
    let entry =
        entry(Command::ChangeRisks(RiskChange::Accept { vm: vm(), risks, reason: "a test VM".into() }));
    assert_eq!(entry.proposal.command.needs_version(), 11);
    let committed = committed("entry-ChangeRisks-extent.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn acceptance_is_read_and_written_unchanged() {
    let risk = AcceptedRisk {
        exposure: exposure(),
        volumes: [VolumeId(uuid(9))].into(),
        last_backup_at: Some(Timestamp(4)),
        reason: "a test VM".into(),
        actor: "admin".into(),
        at: Timestamp(5),
    };
    let mut state = State::default();
    state.accepted_risks.insert(vm(), BTreeMap::from([(LossKind::Site, risk)]));
    cells::check("snapshot-risks.mp", &state);
}
