//! The commands and records of site files and rollouts.

use holm_model::backup::Limits;
use holm_model::cell::AsOf;
use holm_model::command::*;
use holm_model::secret::Secret;
use holm_model::site::*;
use holm_model::*;

use super::cells::{self, check, state_under};
use super::{committed, entry, networks, uuid, vm};

const CELL: ClusterId = ClusterId(uuid::Uuid::from_u128(90));
const IMAGE: ImageId = ImageId(uuid::Uuid::from_u128(60));
const ISSUED: AsOf = AsOf { generation: 1, revision: Revision(3) };
const TICKET: Ticket =
    Ticket { top: ClusterId(uuid::Uuid::from_u128(91)), rollout: 1, issued: ISSUED, id: None };

fn order() -> Secret {
    Secret::new(b"order".to_vec())
}

fn progress() -> Progress {
    Progress { notes: vec!["note".into()], ..Progress::new(Stage::Fetching, "text") }
}

fn command(change: FleetChange) -> Command {
    Command::ChangeFleet(Box::new(change))
}

fn site(change: SiteChange) -> FleetChange {
    FleetChange::Site { name: "shop".into(), change }
}

fn request() -> FleetChange {
    site(SiteChange::Request { order: order(), ticket: Some(TICKET) })
}

pub fn commands() -> Vec<Command> {
    vec![command(FleetChange::SetLink(Limits { bytes_per_s: Some(1 << 20), window: None }))]
}

/// The steps of an application up to the update of a VM.
fn reports(number: Revision) -> Vec<FleetChange> {
    let owned = Owned { id: Some(vm().to_string()), settings: [("memory".into(), 7)].into() };
    let readiness = Some(Readiness {
        port: Some(80),
        path: Some("/health".into()),
        timeout_s: Some(60),
        ..Readiness::default()
    });
    let reports = [
        SiteReport::Progress(progress()),
        SiteReport::Begin { before: Some(order()) },
        SiteReport::Own {
            records: vec![("vms/db".into(), Some(owned)), ("vms/old".into(), None)],
            changing: vec!["db".into()],
        },
        SiteReport::Verified(vec!["web".into()]),
        SiteReport::Stopped(Some(vm())),
        SiteReport::BeginUpdate { vm: vm(), image: Some(IMAGE), readiness },
    ];
    reports.map(|report| site(SiteChange::Report { number, report })).into()
}

fn on_the_top() -> Vec<FleetChange> {
    let waves = vec![vec![CELL]];
    vec![
        FleetChange::StartRollout(NewRollout::new("shop".into(), order(), waves, 5)),
        FleetChange::LabelCell {
            cell: CELL,
            labels: [("region".into(), Some("north".into())), ("old".into(), None)].into(),
        },
        FleetChange::PushImage { image: IMAGE, cells: vec![CELL], is_wanted: true },
        FleetChange::KeepFetched(vec![IMAGE]),
    ]
}

#[test]
fn every_change_needs_version_7_and_is_written_unchanged() {
    let number = Revision(4);
    let mut changes = [reports(number), on_the_top()].concat();
    changes.extend([
        request(),
        site(SiteChange::Hold { ticket: TICKET, is_held: true }),
        site(SiteChange::Withdraw(TICKET)),
        site(SiteChange::Cancel),
        site(SiteChange::Forget),
        FleetChange::RevertRoot(SnapshotId(uuid(5))),
        FleetChange::EvictImage { image: IMAGE, node: NodeId(1) },
    ]);
    let phases = [
        (UpdatePhase::TakingSnapshot, Some(UpdatePhase::Rebuilding)),
        (UpdatePhase::Checking, Some(UpdatePhase::Reverting("text".into()))),
        (UpdatePhase::Ending(Some("text".into())), None),
    ];
    changes.extend(phases.map(|(from, to)| site(SiteChange::AdvanceUpdate { number, from, to })));
    let steering = [
        RolloutChange::Pause,
        RolloutChange::Resume { skips_failed: true },
        RolloutChange::Undo { is_urgent: true, accepts_data_loss: false },
        RolloutChange::Advance,
        RolloutChange::Report { cell: CELL, issued: ISSUED, progress: progress() },
    ];
    changes.extend(steering.map(|change| FleetChange::Rollout { number: 1, change }));
    for (number, command) in changes.into_iter().map(command).enumerate() {
        assert_eq!(command.needs_version(), 7);
        let (name, entry) = (format!("entry-ChangeFleet-{number}.mp"), entry(command));
        let committed = committed(&name, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed), "{name}");
    }
}

#[test]
fn snapshot_with_a_site_and_a_rollout_is_read_and_written_unchanged() {
    let mut history = Vec::from_iter(super::samples().into_iter().take(1));
    history.extend([cells::token(), cells::commands().remove(0), networks::disk_image()]);
    history.extend(commands().into_iter().chain(on_the_top().into_iter().chain([request()]).map(command)));
    let number = state_under(8, history.clone()).revision;
    history.extend(reports(number).into_iter().map(command));
    let mut state = state_under(8, history);
    state.fleet.rollouts.get_mut(&1).unwrap().soak_since = Some(Timestamp(5));
    let key = state.fleet.sites.keys().next().unwrap().clone();
    state.fleet.sites.get_mut(&key).unwrap().application.ended_at = Some(Timestamp(6));
    check("snapshot-fleet.mp", &state);
}

#[test]
fn takeover_needs_version_8() {
    assert_eq!(command(site(SiteChange::TakeOver { from: "store".into() })).needs_version(), 8);
}
