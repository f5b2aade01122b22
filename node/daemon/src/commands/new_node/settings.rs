//! The settings of a new node. Those of `--prepare-host` come first, then the host's file, and then `--set`.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, Result, anyhow};
use holm_node_base::config::{Config, profile};

const FILE: &str = "etc/holm/node-settings";
const OF_PREPARED_HOST: [&str; 3] = ["reboot.enabled=true", "shutdown.enabled=true", "updates.enabled=true"];

/// The lines of the host's file.
pub fn read(root: &Path) -> Result<Vec<String>> {
    let file = root.join(FILE);
    let text = match std::fs::read_to_string(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        read => read.with_context(|| format!("cannot read {}", file.display()))?,
    };
    let lines = text.trim_start_matches('\u{feff}').split(['\r', '\n']).map(str::trim);
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(lines.map(str::to_owned).collect())
}

pub fn apply(config: &Config, root: &Path, prepares_host: bool, options: &[String]) -> Result<Config> {
    let defaults = OF_PREPARED_HOST.into_iter().filter(|_| prepares_host);
    let of_host = Vec::from_iter(defaults.map(str::to_owned).chain(read(root)?));
    // All are applied together, because a section can need keys from both sources.
    profile::apply(config, &[&of_host, options].concat()).map_err(|why| {
        match profile::apply(config, &of_host).is_err_and(|own| own == why) {
            true => anyhow!("a line of {} {why}", root.join(FILE).display()),
            false => anyhow!("--set {why}"),
        }
    })
}

#[cfg(test)]
mod tests {
    use holm_node_base::config::Listen;

    use super::*;

    fn applied(file: &str, prepares_host: bool, option: &str) -> Result<[bool; 3]> {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join("etc/holm")).unwrap();
        std::fs::write(root.path().join(FILE), file).unwrap();
        let listen = || Listen { listen: "127.0.0.1:1".parse().unwrap(), advertise: None };
        let config = Config::new("a".to_owned(), listen(), listen());
        let config = apply(&config, root.path(), prepares_host, &[option.to_owned()])?;
        Ok([config.reboot.enabled, config.shutdown.enabled, config.updates.enabled])
    }

    #[test]
    fn later_source_wins() {
        let file = "\u{feff}# site\r\n\r\n reboot.enabled = true\r\nupdates.enabled=true";
        assert_eq!(applied(file, false, "updates.enabled=false").unwrap(), [true, false, false]);
        assert_eq!(applied("shutdown.enabled=false", true, "log.level=info").unwrap(), [true, false, true]);
        assert!(applied("ups.timeout_s=60", false, "ups.name=ups@nas").is_ok());
    }

    #[test]
    fn refusal_names_the_source() {
        let refusal = |file, option| applied(file, false, option).unwrap_err().to_string();
        assert!(refusal("[reboot]", "log.level=info").contains("node-settings must have the form"));
        assert!(refusal("log.level=info", "reboot.enabled=3").starts_with("--set is not valid"));
    }
}
