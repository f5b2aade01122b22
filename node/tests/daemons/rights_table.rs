//! Tries every route with every role, project limit and cell limit, and with several grants, on a closed top and its closed cell.

mod client;
mod fleet;
mod grants;
mod holders;
mod old_cell;
mod oracle;
mod people;
mod routes;
mod sweep;
mod tally;

use self::fleet::Fleet;
use self::oracle::Way;
use self::people::Person;

#[tokio::test(flavor = "multi_thread")]
async fn every_route_respects_every_role_and_limit() {
    let fleet = Fleet::start(None).await;
    sweep::run(&fleet, &[Way::Top, Way::Cell, Way::VmRoute, Way::Relay]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_request_of_a_person_fits_one_of_their_grants() {
    let fleet = Fleet::start(None).await;
    let people = Person::sign_in_all(&fleet).await;
    sweep::run_for_people(&fleet, &people).await;
    people::check_lists_and_tokens(&fleet, &people).await;
}
