//! Rollouts.

use holm_api::rollout::*;

#[test]
fn waves_are_totals_that_must_reach_every_cell() {
    let sizes =
        |text: &str, cells| wave_sizes(&text.split(',').map(str::to_owned).collect::<Vec<_>>(), cells);
    assert_eq!(sizes("1,10%,100%", 100), Ok(vec![1, 9, 90]));
    assert_eq!(sizes("1,10%,100%", 10), Ok(vec![1, 9]));
    assert_eq!(sizes("5, 50 %,99", 3), Ok(vec![3]));
    for text in ["1,10%", "0,100%", "101%", "half", ""] {
        assert!(sizes(text, 100).is_err(), "{text}");
    }
}
