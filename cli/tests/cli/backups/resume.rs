//! An interrupted restore does not download its data again.

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;
use serde_json::json;

use super::{Site, used};
use crate::s3::minio::Minio;
use crate::s3::proxy::{Fault, Proxy};

/// The paths of the requests for more than 2 MiB of a pack since the last call, in their order.
fn downloads(proxy: &Proxy) -> Vec<String> {
    let path = |head: &String| {
        let (first, last) =
            head.lines().find_map(|line| line.strip_prefix("range: bytes="))?.split_once('-')?;
        let length = last.parse::<u64>().ok()? - first.parse::<u64>().ok()?;
        let path = head.strip_prefix("GET ")?.split([' ', '?']).next()?;
        (path.contains("/data/") && length > 2 << 20).then(|| path.to_owned())
    };
    std::mem::take(&mut *proxy.requests.lock()).iter().filter_map(path).collect()
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn restore_resumes_after_an_outage_and_a_crash() {
    let Some(minio) = Minio::start("restore_resumes_after_an_outage_and_a_crash") else { return };
    let Some(mut site) = Site::new(1) else { return };
    let proxy = Proxy::start(minio.address);
    site.use_bucket(proxy.address);
    let data = site.write("db", 0, 16 << 20);
    site.good("backup create db");
    let backup = &site.backups("db")[0];
    proxy.requests.lock().clear();
    site.assert_restores(backup, &data);
    let packs = downloads(&proxy);

    let third: &'static str = format!("GET {}", packs[2]).leak();
    *proxy.plan.lock() = vec![(third, Fault::Error(503)), (third, Fault::Hang)];
    site.begin_restore(backup, &json!({"name": "resumed"}));
    until_some("the second attempt hangs", || proxy.plan.lock().is_empty().then_some(()));
    send_signal(site.dev.pid(0), Signal::SIGKILL);
    site.good("dev up");
    site.until_restored("resumed", "ACTIVE");

    assert!(used(&site.disk("resumed")) == data);
    let again = downloads(&proxy);
    let counts: Vec<_> = packs.iter().map(|pack| again.iter().filter(|it| *it == pack).count()).collect();
    assert_eq!(counts, [1, 1, 3, 1]);
}
