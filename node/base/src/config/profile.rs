//! The settings that the replacement of a node takes over, and those that it cannot.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use holm_model::limits::MESSAGE_MAX;
use holm_model::node_profile::{NodeProfile, StorageLayout};
use toml::Value;

use super::{Config, Listen};

/// In the data directory: the record of XFS storage that Holm has created, and the file that may contain it.
pub const XFS_RECORD: &str = "xfs.json";
pub const XFS_FILE: &str = "xfs.img";

/// The new node gets these from its own options.
const OWN: [&str; 5] = ["name", "peer.listen", "api.listen", "run_dir", "insecure"];
/// Beginnings of the keys that are valid on any machine. Every other setting is named as left out, including a future one.
const PORTABLE: [&str; 15] = [
    "hypervisor.kind",
    "hypervisor.first_user_id",
    "hypervisor.user_id_count",
    "inventory.",
    "networks.enabled",
    "web.allowed_origins",
    "web.listen",
    "reboot.",
    "updates.",
    "shutdown.",
    "ups.name",
    "ups.timeout_s",
    "ups.max_battery_s",
    "ups.cycle_command",
    "log.",
];

const WITHOUT_PASSWORDS: [&str; 6] = ["systemctl", "poweroff", "reboot", "shutdown", "halt", "upsdrvctl"];

/// Reads the file again, because options and variables of one start are not part of the node's set-up.
pub fn read(data_dir: &Path) -> Option<NodeProfile> {
    Some(NodeProfile { storage: storage(data_dir), ..of(&Config::read(data_dir).ok()?) })
}

fn of(config: &Config) -> NodeProfile {
    let (plain, mut profile) = (|listen| Listen { listen, advertise: None }, NodeProfile::default());
    let defaults =
        flattened(&Config::new(String::new(), plain(config.peer.listen), plain(config.api.listen)));
    for (key, value) in flattened(config) {
        if OWN.contains(&key.as_str()) || defaults.get(&key) == Some(&value) {
            continue;
        }
        match obstacle(&key, &value, config) {
            Some(why) => profile.left_out.push(format!("`{key}` {why}")),
            None => _ = profile.settings.insert(key, value.to_string()),
        }
    }
    if config.ups.is_some() {
        profile.left_out.push(
            "the configuration of NUT in /etc/nut is needed if the UPS was connected to the old host".into(),
        );
    }
    profile
}

/// Continues a sentence that begins with the key.
fn obstacle(key: &str, value: &Value, config: &Config) -> Option<&'static str> {
    let words: Vec<String> =
        value.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
    match key {
        "ups.username" | "ups.password" => Some("is part of a login, which the cluster does not store"),
        _ if key.ends_with("command") && may_be_secret(&words) => {
            Some("may contain a password, which the cluster does not store")
        }
        // The default command must not run in place of one that is left out.
        "reboot.enabled" if may_be_secret(&config.reboot.command) => Some("needs its command"),
        "updates.enabled" if may_be_secret(&config.updates.command) => Some("needs its command"),
        "shutdown.enabled" if may_be_secret(&config.shutdown.command) => Some("needs its command"),
        "web.listen" if config.web.listen.is_some_and(|it| !it.ip().is_unspecified()) => {
            Some("is an address of the old host")
        }
        _ if !PORTABLE.iter().any(|start| key.starts_with(start)) => {
            Some("names files, addresses or hardware of the old host")
        }
        _ => (value.to_string().len() > MESSAGE_MAX).then_some("is too long to be stored"),
    }
}

/// No rule finds every password, so only the arguments that cannot be one are accepted.
fn may_be_secret(command: &[String]) -> bool {
    let Some((program, arguments)) = command.split_first() else { return false };
    let is_plain = |word: &str| word.chars().all(|c| c.is_ascii_alphanumeric() || "/._-".contains(c));
    let is_known = WITHOUT_PASSWORDS.iter().any(|name| program.rsplit('/').next() == Some(name));
    let is_path_or_flag = |word: &str| {
        word.starts_with('/') || word.starts_with("--") || word.starts_with('-') && word.len() == 2
    };
    !is_plain(program) || !is_known && !arguments.iter().all(|word| is_plain(word) && is_path_or_flag(word))
}

fn flattened(config: &Config) -> BTreeMap<String, Value> {
    let mut flat = BTreeMap::new();
    for (name, value) in table(config) {
        match value {
            Value::Table(section) => {
                flat.extend(section.into_iter().map(|(key, value)| (format!("{name}.{key}"), value)))
            }
            value => _ = flat.insert(name, value),
        }
    }
    flat
}

/// The sections that equal their defaults are included, so that their keys can be compared.
fn table(config: &Config) -> toml::Table {
    let mut table = toml::Table::try_from(config).unwrap_or_default();
    let sections = [
        ("reboot", Value::try_from(&config.reboot)),
        ("shutdown", Value::try_from(&config.shutdown)),
        ("updates", Value::try_from(&config.updates)),
        ("web", Value::try_from(&config.web)),
    ];
    table.extend(sections.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value.ok()?))));
    table
}

fn storage(data_dir: &Path) -> StorageLayout {
    let device = |path: &Path| path.metadata().map(|it| it.dev()).ok();
    match (data_dir.join(XFS_RECORD).exists(), data_dir.join(XFS_FILE).metadata()) {
        (true, Ok(file)) => StorageLayout::File(file.len()),
        (true, Err(_)) => StorageLayout::Device,
        _ if device(&data_dir.join("vms")).is_some_and(|own| Some(own) != device(data_dir)) => {
            StorageLayout::OwnMount
        }
        _ => StorageLayout::DataDir,
    }
}

/// Applies settings of the form `SECTION.KEY=VALUE`. A value that is not valid TOML is a string.
///
/// # Errors
/// Names the setting that is invalid, but quotes no value.
pub fn apply(config: &Config, settings: &[String]) -> Result<Config, String> {
    let mut table = table(config);
    for setting in settings {
        let parts = setting.split_once('=').and_then(|(key, text)| Some((key.trim().split_once('.')?, text)));
        let ((section, key), text) =
            parts.ok_or("must have the form SECTION.KEY=VALUE, as in reboot.enabled=true")?;
        let value = text.trim().parse::<Value>().unwrap_or_else(|_| text.into());
        let entry = table.entry(section).or_insert_with(|| toml::Table::new().into());
        entry
            .as_table_mut()
            .ok_or_else(|| format!("cannot set `{section}.{key}`. Edit holmd.toml instead"))?
            .insert(key.into(), value);
    }
    serde_path_to_error::deserialize(table).map_err(|error| {
        let cause = error.inner().message();
        let cause = cause
            .rsplit_once(", expected")
            .filter(|_| cause.starts_with("invalid"))
            .map_or(cause.to_owned(), |(_, it)| format!("expected{it}"));
        format!("is not valid for `{}`: {cause}", error.path())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(more: &str) -> Config {
        toml::from_str(&format!("name = 'a'\npeer.listen = '10.0.0.1:1'\napi.listen = '10.0.0.1:2'\n{more}"))
            .unwrap()
    }

    #[test]
    fn portable_settings_arrive_unchanged() {
        let old = config(
            "reboot.enabled = true\nshutdown = { enabled = true, command = ['poweroff', '-f'] }\n\
             ups = { name = 'ups@10.0.0.9', max_battery_s = 60 }\ninventory.cpu_allocation_ratio = 2.5\nweb.listen = '0.0.0.0:443'",
        );
        let settings = Vec::from_iter(of(&old).settings.iter().map(|(key, value)| format!("{key}={value}")));
        assert_eq!(apply(&config(""), &settings), Ok(old));
        assert_eq!(of(&config("")), NodeProfile::default());
    }

    #[test]
    fn passwords_and_hardware_are_named_but_not_stored() {
        let profile = of(&config(
            "cpu.dedicated = '2-3'\n[ups]\nname = 'ups@nas'\nusername = 'u'\npassword = 'hunter2'\n\
             cycle_command = ['upscmd', '-p', 'hunter2']",
        ));
        assert!(!format!("{profile:?}").contains("hunter2"));
        let named = Vec::from_iter(profile.left_out.iter().filter_map(|line| line.split('`').nth(1)));
        assert_eq!(named, ["cpu.dedicated", "ups.cycle_command", "ups.password", "ups.username"]);
    }

    #[test]
    fn command_with_any_free_argument_is_left_out_with_its_permission() {
        for command in [
            "'pdu-off', 'admin', 'pw'",
            "'curl', '-u', 'admin:pw'",
            "'off -p pw'",
            "'off', '-ppw'",
            "'off', '--key=pw'",
        ] {
            let profile = of(&config(&format!("shutdown = {{ enabled = true, command = [{command}] }}")));
            assert_eq!((profile.settings.len(), profile.left_out.len()), (0, 2), "{command}");
        }
    }

    #[test]
    fn invalid_setting_is_named() {
        let refusal = |setting: &str| apply(&config(""), &[setting.to_owned()]).unwrap_err();
        assert_eq!(
            refusal("reboot.enabled=hunter2"),
            "is not valid for `reboot.enabled`: expected a boolean"
        );
        assert!(refusal("reboot.enable=true").contains("unknown field `enable`"));
        assert!(refusal("name=b").starts_with("must have the form"));
    }
}
