//! Checks that the product reaches servers outside the cluster only through `holm-http-client`.

use super::Metadata;
use super::layers::sources;

const CLIENTS: &[&str] = &[
    "ureq",
    "reqwest",
    "curl",
    "isahc",
    "attohttpc",
    "minreq",
    "rustls-platform-verifier",
    "rustls-native-certs",
];
/// The client itself, and tools that are not shipped.
const EXEMPT_CRATES: &[&str] = &["holm-http-client", "xtask", "holm-harness", "holm-jepsen"];
const CALLS: &[&str] = &["Agent::", "new_agent(", "new(\"curl\")", "new(\"wget\")"];
/// `holmd install-hypervisor` has always run curl, so the host's settings for curl apply to it.
const EXEMPT_FILE: &str = "commands/download.rs";

/// A description of each other client.
pub fn check(metadata: &Metadata) -> anyhow::Result<Vec<String>> {
    let mut faults = Vec::new();
    for package in metadata.packages.iter().filter(|it| !EXEMPT_CRATES.contains(&&*it.name)) {
        let clients =
            package.dependencies.iter().filter(|it| it.kind.is_none() && CLIENTS.contains(&&*it.name));
        faults.extend(clients.map(|it| format!("{} depends on {}", package.name, it.name)));
        let folder = package.manifest_path.with_file_name("src");
        for file in if folder.is_dir() { sources(&folder)? } else { Vec::new() } {
            if !file.ends_with(EXEMPT_FILE)
                && let Some(call) = call_in(&std::fs::read_to_string(&file)?)
            {
                faults.push(format!("{} has `{call}`", file.display()));
            }
        }
    }
    Ok(faults.into_iter().map(|fault| format!("{fault}. Use `holm_http_client::agent`")).collect())
}

fn call_in(source: &str) -> Option<&'static str> {
    let has_client = source.contains("holm_http_client");
    // The daemon has an `Agent` of its own.
    CALLS.iter().copied().find(|call| source.contains(call) && (has_client || *call != "Agent::"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_must_come_from_the_shared_client() {
        assert_eq!(call_in("holm_http_client::Agent::new_with_defaults()"), Some("Agent::"));
        assert_eq!(call_in("holm_http_client::config().build().new_agent()"), Some("new_agent("));
        assert_eq!(call_in("holm_http_client::agent(config, proxies, trust)"), None);
    }
}
