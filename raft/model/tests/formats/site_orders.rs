//! Tickets with ids, journals and watched VMs.

use holm_model::cell::AsOf;
use holm_model::command::*;
use holm_model::secret::Secret;
use holm_model::site::{Baseline, Owned, Readiness, Ticket, Undo, Watched};
use holm_model::site_journal::*;
use holm_model::*;

use super::cells::{check, state_under};
use super::{committed, entry, uuid, vm};

fn secret() -> Secret {
    Secret::new(b"data".to_vec())
}

fn ticket() -> Ticket {
    let issued = AsOf { generation: 1, revision: Revision(3) };
    Ticket { top: ClusterId(uuid(91)), rollout: 1, issued, id: Some(uuid(92)) }
}

fn command(change: SiteChange) -> Command {
    Command::ChangeFleet(Box::new(FleetChange::Site { name: "shop".into(), change }))
}

fn take(expected: Option<Ticket>) -> Command {
    command(SiteChange::Take { order: Some(secret()), ticket: ticket(), expected, continues: true })
}

fn reports(number: Revision) -> Vec<Command> {
    let readiness = Some(Readiness { port: Some(80), ..Readiness::default() });
    let baseline = Some(Baseline { vm: vm(), run: 2, restarts: 1 });
    let mut reports =
        vec![SiteReport::Watch(vec![("db".into(), Watched { is_on: true, readiness, baseline })])];
    for open in [OpenStep::Create(secret()), OpenStep::Update(["tags".into()].into()), OpenStep::Delete] {
        let earlier = Some(EarlierRecord {
            id: vm().to_string(),
            before: secret(),
            after: secret(),
            was_on: true,
            is_deleted: true,
            disk: Some(EarlierDisk { image: ImageId(uuid(60)), since: Revision(2) }),
        });
        let created = Some(CreatedRecord { id: uuid(93).to_string(), is_protected: true });
        let entry = Box::new(JournalEntry { earlier, created, open: Some(open) });
        reports.push(SiteReport::Journal { key: "vms/db".into(), entry });
    }
    reports.into_iter().map(|report| command(SiteChange::Report { number, report })).collect()
}

#[test]
fn every_change_needs_version_8_and_is_written_unchanged() {
    let orders = [take(Some(ticket())), command(SiteChange::Hold { ticket: ticket(), is_held: true })];
    let give_back = command(SiteChange::Report { number: Revision(4), report: SiteReport::GiveBack });
    for (number, command) in orders.into_iter().chain(reports(Revision(4))).chain([give_back]).enumerate() {
        assert_eq!(command.needs_version(), 8);
        let (name, entry) = (format!("entry-ChangeFleet-order-{number}.mp"), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn snapshot_with_a_journal_is_read_and_written_unchanged() {
    let mut history = Vec::from_iter(super::samples().into_iter().take(1).chain([take(None)]));
    let number = state_under(9, history.clone()).revision;
    history.push(command(SiteChange::Report { number, report: SiteReport::Begin { before: None } }));
    history.extend(reports(number));
    let mut state = state_under(9, history);
    let key = state.fleet.sites.keys().next().unwrap().clone();
    let assignment = state.fleet.sites.get_mut(&key).unwrap().assignment.as_mut().unwrap();
    let Undo::Journal(journal) = &mut assignment.undo else { panic!("the rollout has no journal") };
    journal.owned.insert("vms/db".into(), Owned::default());
    journal.takeover =
        Some(holm_model::site_journal::Takeover { from: "store".into(), keys: ["vms/db".into()].into() });
    check("snapshot-site-orders.mp", &state);
}

#[test]
fn snapshot_with_an_evicted_disk_is_read_and_written_unchanged() {
    let mut state = state_under(10, super::samples().into_iter().take(1).chain([take(None)]));
    let key = state.fleet.sites.keys().next().unwrap().clone();
    let assignment = state.fleet.sites.get_mut(&key).unwrap().assignment.as_mut().unwrap();
    assignment.evicted.insert("db".into(), (NodeId(1), Timestamp(5)));
    check("snapshot-evicted-disk.mp", &state);
}
