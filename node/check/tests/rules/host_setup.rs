use holm_api::check::Level;
use holm_check::evaluate;

use crate::{healthy, of};

#[test]
fn gaps_are_noted_once_and_never_fail_the_check() {
    let mut observed = healthy();
    assert!(of(&observed, "setup").is_empty());
    for node in &mut observed.nodes[..2] {
        node.capabilities.insert("setup_missing_time".into(), "no time".into());
    }
    observed.nodes[2].capabilities.insert("setup_unknown_lvm".into(), "lvm failed".into());
    let expected = ["n1, n2: no time", "n3: lvm failed"].map(|text| (Level::Note, text.to_owned()));
    assert_eq!(of(&observed, "setup"), expected);
    let unknown = evaluate(&observed).into_iter().filter(|it| it.unknown).map(|it| it.message);
    assert_eq!(Vec::from_iter(unknown), ["n3: lvm failed"]);
}
