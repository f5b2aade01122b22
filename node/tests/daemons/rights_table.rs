//! Tries every route with every role, project limit and cell limit, on a closed top and its closed cell.

mod client;
mod fleet;
mod grants;
mod holders;
mod old_cell;
mod oracle;
mod routes;
mod sweep;
mod tally;

use self::fleet::Fleet;
use self::oracle::Way;

#[tokio::test(flavor = "multi_thread")]
async fn every_route_respects_every_role_and_limit() {
    let fleet = Fleet::start(None).await;
    sweep::run(&fleet, &[Way::Top, Way::Cell, Way::VmRoute, Way::Relay]).await;
}
