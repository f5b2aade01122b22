//! A cluster with guests and a signed-in browser gets a good release, and then faulty ones.

use holm_testing::until_some;
use serde_json::Value;

use super::publisher::Publisher;
use super::site::{Site, until_equal, upgrade_to};
use crate::alerts::receivers::Hook;

const RETURNED: &str = "All nodes run their old release again";

/// A browser that is signed in to the first node.
struct Browser {
    agent: ureq::Agent,
    url: String,
    cookie: String,
    secret: String,
}

impl Browser {
    fn sign_in(site: &Site) -> Self {
        let created = site.json("access token create anna --role operator");
        let tls = crate::any_certificate::tls();
        let agent: ureq::Agent = ureq::Agent::config_builder().tls_config(tls).proxy(None).build().into();
        let url = format!("https://{}/v1", site.hosts[0].addresses.api);
        let bearer = format!("Bearer {}", created["token"].as_str().unwrap());
        let mut response = until_some("the node accepts the token", || {
            let request = ureq::http::Request::builder().method("POST").uri(format!("{url}/sessions"));
            agent.run(request.header("authorization", bearer.as_str()).body(()).unwrap()).ok()
        });
        let cookie = response.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap().to_owned();
        let session: Value = serde_json::from_str(&response.body_mut().read_to_string().unwrap()).unwrap();
        Self { agent, url, cookie, secret: session["secret"].as_str().unwrap().to_owned() }
    }

    fn until_served(&self) {
        until_equal(&Ok(200), || {
            let request = self.agent.get(format!("{}/vms", self.url)).header("cookie", self.cookie.as_str());
            let response = request.header("holm-session", self.secret.as_str()).call();
            response.map(|response| response.status().as_u16()).map_err(|error| error.to_string())
        });
    }
}

/// The fields that change when a guest is stopped, restarted or moved.
fn guests(site: &Site) -> Vec<[Value; 5]> {
    let vms = until_some("the list of VMs", || site.items("vm list"));
    vms.iter().map(|vm| ["name", "status", "node", "run", "epoch"].map(|field| vm[field].clone())).collect()
}

/// Waits for the alert about a failed upgrade, and ends it.
fn dismiss_alert(site: &Site, reason: &str) {
    let alert = || Some(site.items("alert list")?.into_iter().find(|it| it["kind"] == "upgrade-failed"));
    let firing = until_some("the alert fires", || alert().flatten());
    assert!(firing["message"].as_str().unwrap().contains(reason), "{firing}");
    assert!(site.good("cluster upgrade --cancel").contains("no longer has an alert"));
    until_equal(&Some(None), alert);
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn guests_and_sessions_outlive_a_good_release_and_the_return_from_faulty_ones() {
    let Some(publisher) = Publisher::new("upgrades of three nodes") else { return };
    let (site, hook) = (Site::new(&publisher, 3), Hook::start());
    site.good(&format!("alert target create ops --webhook {}", hook.url()));
    site.good("alert policy set --delay 0 --group 0 --disk-percent 100");
    site.hosts[0].shell(&format!("holmd test-guest '{}'", publisher.path("guest.elf").display()));
    site.good("image import @/guest.elf --name guest");
    site.good("vm create db --image guest --memory 64M --node n2");
    site.good("vm create till --image guest --memory 64M --availability failover");
    site.good("access close");
    let (browser, before) = (Browser::sign_in(&site), guests(&site));

    let fails_on_n3 = r#"case $HOLM_INSTALL_ROOT in */host3) echo 'a library is missing' >&2; exit 1; esac"#;
    publisher.release_with("9.0.0", fails_on_n3, 0);
    let reason = "on node `n3`, release 9.0.0 has failed its check: a library is missing";
    site.refuses(&upgrade_to("9.0.0"), &[reason, "No node was changed"]);

    publisher.release("9.1.0");
    assert_eq!(site.good(&upgrade_to("9.1.0")), "all nodes run release 9.1.0\n");
    site.until_release("9.1.0");
    assert_eq!(guests(&site), before);
    browser.until_served();

    // Only the first node that starts this release can create the directory.
    let first = publisher.path("first");
    publisher.release_with(
        "9.2.0",
        &format!(r#"[ "$1" != run ] || mkdir '{}' || exit 1"#, first.display()),
        0,
    );
    let reason = "holmd 9.2.0 crashed or was restarted";
    site.bad(&upgrade_to("9.2.0"), &[reason, RETURNED]);
    let status = site.json("cluster upgrade --status");
    let mut stages =
        Vec::from_iter(status["nodes"].as_array().unwrap().iter().filter_map(|it| it["stage"].as_str()));
    stages.sort_unstable();
    assert_eq!(stages, ["staged", "undone", "undone"]);
    site.until_release("9.1.0");
    dismiss_alert(&site, reason);

    publisher.release_with("9.3.0", r#"[ "$1" != run ] || exec sleep 300"#, 0);
    let reason = "holmd 9.3.0 hung for 12 s";
    site.bad(&format!("{} --node-timeout 12s", upgrade_to("9.3.0")), &[reason, RETURNED]);
    site.until_release("9.1.0");
    dismiss_alert(&site, reason);
    assert_eq!(guests(&site), before);
    browser.until_served();
}
