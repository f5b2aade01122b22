//! Leaders are killed and restarted at once: no read, through any node, is older than a write that was acknowledged
//! before it began.

use holm_jepsen::run::Test;

use crate::rounds;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: runs a workload that the fault matrix also samples"]
async fn no_read_is_older_than_an_acknowledged_write() {
    rounds::run(Test::StaleRead, 4).await;
}
