//! Generated files on two clusters, of which one is interrupted. `HOLM_SITE_FILES` sets their number.

use holm_testing::{is_full_run, send_signal, until_some};
use nix::sys::signal::Signal;

use super::ALLOWED;
use crate::cluster::Cluster;

/// A file whose choices follow from the seed.
fn generate(seed: u64) -> String {
    let mut state = seed;
    let mut pick = |choices: &[&'static str]| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        choices[(state >> 33) as usize % choices.len()]
    };
    let mut text = format!(
        "version: 1\nname: shop\nimages: [{{name: v1, source: v1.raw}}, {{name: v2, source: v2.raw}}]
networks: [{{name: lan, subnet: 10.77.0.0/24, domain: {}}}, {{name: wan, subnet: 10.78.0.0/24}}]
security_groups: [{{name: web, rules: [{{direction: ingress, protocol: tcp, ports: {}}}]}}]
volumes: [{{name: a, size: 1G}}, {{name: b, size: 1G}}]\nvms:\n",
        pick(&["~", "shop.example"]),
        pick(&["80", "443"]),
    );
    let volumes = pick(&["a b ~", "b a ~", "~ ~ a", "~ b a"]).split(' ');
    for (number, volume) in volumes.enumerate() {
        let settings = [
            pick(&["image: v1", "image: v1", "image: v2"]),
            pick(&["memory: 128M", "memory: 256M"]),
            pick(&["vcpus: 1", "vcpus: 2"]),
            pick(&["disk: 1G", "disk: 1G", "disk: 2G"]),
            pick(&["tags: ~", "tags: [x]", "metadata: {owner: me}", "restart_policy: always"]),
            pick(&[
                "networks: [lan]",
                "networks: [wan]",
                "networks: [wan, {network: lan, security_groups: web}]",
            ]),
            pick(&["publish: ~", "publish: '808#:80'", "publish: ['808#:81', '809#:90']"]),
            pick(&["snapshot_schedule: ~", "snapshot_schedule: {every: 1d, keep: 2}"]),
        ];
        if pick(&["in", "in", "in", "out"]) == "in" {
            let settings = settings.join(", ").replace('#', &number.to_string());
            text += &format!("  - {{name: vm{number}, volumes: {volume}, {settings}}}\n");
        }
    }
    text
}

fn revisions(cluster: &Cluster) -> Vec<String> {
    let records =
        ["image", "network", "security-group", "volume"].map(|kind| cluster.list(&format!("{kind} list")));
    let vms = cluster.list("vm list").into_iter().map(|vm| format!("{} {}", vm["id"], vm["updated_at"]));
    records.concat().iter().map(|it| format!("{} {}", it["name"], it["revision"])).chain(vms).collect()
}

#[test]
#[ignore = "slow: repeats a change with a kill at each step"]
fn second_application_changes_nothing_and_an_interrupted_one_gives_the_same_result() {
    let (Some(whole), Some(cut)) = (Cluster::up(1), Cluster::up(1)) else { return };
    for image in ["v1.raw", "v2.raw"] {
        std::fs::copy(whole.path(image), cut.path(image)).unwrap();
    }
    let apply = format!("apply -f @/site.yaml {ALLOWED}");
    // Two files cover all three kinds of interruption.
    let files = if is_full_run() { 5 } else { 2 };
    for seed in 1..=std::env::var("HOLM_SITE_FILES").map_or(files, |count| count.parse().unwrap()) {
        let file = generate(seed);
        println!("{file}");
        [&whole, &cut].iter().for_each(|cluster| cluster.put("site.yaml", &file));
        whole.good(&apply);
        let before = revisions(&whole);
        whole.good("apply -f @/site.yaml");
        assert_eq!((revisions(&whole), whole.good("diff -f @/site.yaml")), (before, String::new()));

        // Each application is cancelled, replaced, or loses its daemon. It may have ended by then.
        for interruption in [seed, seed + 1] {
            cut.good(&format!("{apply} --no-wait"));
            match interruption % 3 {
                0 => drop(cut.run("site cancel shop")),
                1 => {
                    send_signal(cut.dev.pid(0), Signal::SIGKILL);
                    until_some("the daemon runs again", || {
                        (cut.run("dev up").status.success() && cut.run("vm list").status.success())
                            .then_some(())
                    });
                }
                _ => {}
            }
        }
        cut.good(&apply);
        cut.put("whole.yaml", whole.good("export"));
        assert_eq!(cut.good("diff -f @/whole.yaml"), "");
    }
}
