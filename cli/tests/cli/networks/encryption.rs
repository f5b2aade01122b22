//! The encryption of `nat` networks follows the cluster's access mode, unless a user chooses it.

use crate::addresses::lan::{CLOSED, Lan};

fn is_encrypted(lan: &Lan, network: &str) -> bool {
    lan.run(0, &format!("holm network show {network} -o json")).contains(r#""encrypted": true"#)
}

#[test]
fn closed_cluster_encrypts_its_networks_by_default() {
    let Some(lan) = Lan::start("closed_cluster_encrypts_its_networks_by_default", 1, CLOSED) else { return };
    lan.run(0, "holm network create new; holm network create plain --encryption off");
    assert_eq!(["default", "new", "plain"].map(|it| is_encrypted(&lan, it)), [true, true, false]);
}
