//! The orders that a cell takes, and the number of its site files.

use holm_model::cell::AsOf;
use holm_model::command::*;
use holm_model::secret::Secret;
use holm_model::site::{Ticket, Undo};
use holm_model::*;
use uuid::Uuid;

use crate::members::{tell, three};

fn command(name: &str, change: SiteChange) -> Command {
    Command::ChangeFleet(Box::new(FleetChange::Site { name: name.into(), change }))
}

#[test]
fn ticket_replaces_only_the_expected_one() {
    let ticket = |revision: u64| Ticket {
        top: ClusterId(Uuid::from_u128(9)),
        rollout: 1,
        issued: AsOf { generation: 1, revision: Revision(revision) },
        id: None,
    };
    let take = |new: u64, seen: Option<u64>, continues: bool| {
        let order = Some(Secret::new(Vec::new()));
        command(
            "shop",
            SiteChange::Take { order, ticket: ticket(new), expected: seen.map(ticket), continues },
        )
    };
    let undo = |state: &State| state.fleet.site("default", "shop").unwrap().assignment.clone().unwrap().undo;
    let mut state = three();
    tell(&mut state, take(5, None, false)).unwrap();
    let begin = SiteChange::Report { number: state.revision, report: SiteReport::Begin { before: None } };
    tell(&mut state, command("shop", begin)).unwrap();
    for (new, seen) in [(6, None), (6, Some(4)), (5, Some(5))] {
        tell(&mut state, take(new, seen, false)).unwrap_err();
    }
    tell(&mut state, take(6, Some(5), true)).unwrap();
    assert_eq!(undo(&state), Undo::Journal(Default::default()));
    tell(&mut state, take(3, Some(6), false)).unwrap();
    assert_eq!(undo(&state), Undo::Unneeded);

    // A resumed rollout begins no second journal after a local application.
    let begin = |state: &mut State| {
        let begin = SiteChange::Report { number: state.revision, report: SiteReport::Begin { before: None } };
        tell(state, command("shop", begin)).unwrap();
    };
    begin(&mut state);
    tell(&mut state, command("shop", SiteChange::Cancel)).unwrap();
    tell(&mut state, command("shop", SiteChange::Request { order: Secret::new(Vec::new()), ticket: None }))
        .unwrap();
    tell(&mut state, take(7, Some(3), true)).unwrap();
    begin(&mut state);
    assert_eq!(undo(&state), Undo::Overtaken);
}

#[test]
fn one_project_cannot_use_up_the_site_files() {
    let request =
        |name: &str| command(name, SiteChange::Request { order: Secret::new(Vec::new()), ticket: None });
    let mut state = three();
    let project =
        CreateProject { id: ProjectId(Uuid::from_u128(5)), name: "other".into(), description: String::new() };
    tell(&mut state, Command::CreateProject(project)).unwrap();
    for number in 0..100 {
        tell(&mut state, request(&format!("file{number}"))).unwrap();
    }
    assert!(tell(&mut state, request("more")).unwrap_err().contains("project `default`"));
    tell(&mut state, request("file0")).unwrap();
    for (rules, is_accepted) in [(8, false), (9, true)] {
        let actor = Actor { name: "admin".into(), project: "other".into() };
        let proposal = Proposal { key: None, seen: state.revision, actor, command: request("more") };
        let reply = apply(&mut state, &Entry { rules, ..Entry::new(Timestamp(1_000), proposal) }).reply;
        assert_eq!(matches!(reply, Reply::Done(_)), is_accepted);
    }
}
