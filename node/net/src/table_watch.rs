//! Notices that another program has removed the rules, as `nft flush ruleset` does. This check is much cheaper than a
//! whole pass, which finds every other kind of damage.
//!
//! It polls, because a subscriber would make the kernel send a message for each rule of every transaction.

use std::time::Duration;

use crate::nft::Nftables;
use crate::nft::table::Family;

const PERIOD: Duration = Duration::from_millis(500);

/// The tables of the isolation and of the security groups that were loaded when this was made.
#[derive(Debug)]
pub struct Watch(pub(crate) Vec<(Family, String)>);

impl Watch {
    /// Whether the kernel no longer has one of the tables.
    pub fn is_removed(&self) -> bool {
        let is_missing = |(family, name): &(Family, String)| {
            Nftables::table_names(*family).is_ok_and(|names| !names.contains(name))
        };
        self.0.iter().any(is_missing)
    }

    /// Waits until a table is removed. A node without such tables is never woken.
    pub async fn removed(self) {
        if self.0.is_empty() {
            return std::future::pending().await;
        }
        loop {
            tokio::time::sleep(PERIOD).await;
            if self.is_removed() {
                return;
            }
        }
    }
}
