//! Finds mistakes in the accounts and SSH keys of a cloud-config. The forms of `users` are those that cloud-init's
//! `distros/ug_util.py` accepts.

use serde_yaml_ng::Value;

use crate::ssh_key;

/// The warning for a list of users that replaces the image's default user.
pub const NO_DEFAULT_USER: &str = "the user data has `users:` without `default`, so cloud-init does not create the image's default user, \
     and the VM's SSH keys are not installed for any account. Add `- default` to the list, or give a user \
     its own `ssh_authorized_keys`";

/// Whether `text` is a cloud-config whose `users` leaves out the default user, who gets the VM's SSH keys.
pub fn omits_default_user(text: &str) -> bool {
    let Some(config) = parse(text) else { return false };
    // `user` renames the default user, and adds it to the list.
    let has_user = config.get("user").is_some_and(|user| !user.is_null());
    let includes_default = match config.get("users") {
        None => true,
        Some(Value::Sequence(users)) => users.iter().any(is_default),
        Some(Value::Mapping(users)) => {
            users.get("default").is_some_and(|value| value.as_bool() != Some(false))
        }
        Some(users) => is_default(users),
    };
    !has_user && !includes_default
}

/// Why the VM's console password may not reach the guest, if `text` is user data that Holm cannot judge.
pub fn password_doubt(text: &str) -> Option<&'static str> {
    let Some(config) = parse(text) else {
        let is_script = text.trim().is_empty() || text.trim_start().starts_with("#!");
        let may_have_one = ["chpasswd", "users:", "password:", "vendor_data", "#include", "base64"]
            .iter()
            .any(|it| text.contains(it));
        return (!is_script && may_have_one).then_some(
            "Holm cannot read this user data. If it has `password`, `chpasswd`, or `users` without `default`, cloud-init ignores \
             the console password",
        );
    };
    let modules = Vec::from_iter(
        ["cloud_init_modules", "cloud_config_modules"].iter().filter_map(|key| config.get(key)),
    );
    let sets_passwords = |list: &&Value| {
        let names = list.as_sequence().into_iter().flatten().filter_map(|it| it.as_str().or(it[0].as_str()));
        names.map(|name| name.replace('-', "_")).any(|name| name == "set_passwords")
    };
    (!modules.is_empty() && !modules.iter().any(sets_passwords)).then_some(
        "cloud-init may ignore the console password, because the user data lists modules without `set_passwords`. Add it",
    )
}

/// Why the VM's console password cannot reach the guest, if `text` is its user data. cloud-init's `cc_set_passwords` uses
/// `password` only for the default user, and only if `chpasswd` lists no account.
pub fn password_obstacle(text: &str) -> Option<&'static str> {
    let config = parse(text)?;
    let is_given = |value: &Value| match value {
        Value::Null => false,
        Value::Sequence(items) => !items.is_empty(),
        other => other.as_str() != Some(""),
    };
    // Holm passes the password as vendor data.
    let skips_vendor_data = match &config["vendor_data"]["enabled"] {
        Value::Null => config["vendor_data"].get("disabled_handlers").is_some(),
        Value::String(word) => !["true", "yes", "on", "1"].contains(&word.to_ascii_lowercase().as_str()),
        other => other.as_bool() != Some(true),
    };
    if is_given(&config["chpasswd"]["users"]) || is_given(&config["chpasswd"]["list"]) {
        Some("the user data lists accounts under `chpasswd`")
    } else if skips_vendor_data {
        Some("the user data turns `vendor_data` off")
    } else if omits_default_user(text) {
        Some("the user data has `users:` without `default`")
    } else {
        config.get("password").map(|_| "the user data has its own `password`")
    }
}

fn is_default(user: &Value) -> bool {
    match user {
        Value::String(names) => names.split(',').any(|name| name.trim() == "default"),
        Value::Sequence(users) => users.iter().any(is_default),
        // An entry without a name configures the default user.
        Value::Mapping(user) => user.get("name").is_none_or(|name| name == "default"),
        _ => false,
    }
}

/// Whether `text` has a private key where a public key belongs. Other places, such as `ssh_keys`, may have private keys.
pub(super) fn authorizes_private_key(text: &str) -> bool {
    let Some(config) = parse(text) else { return false };
    let users = config["users"].as_sequence().into_iter().flatten();
    let accounts = [&config, &config["user"]].into_iter().chain(users);
    let mut lists =
        accounts.flat_map(|account| [&account["ssh_authorized_keys"], &account["ssh-authorized-keys"]]);
    lists.any(|list| {
        let keys = list.as_sequence().map_or(std::slice::from_ref(list), Vec::as_slice);
        keys.iter().filter_map(Value::as_str).any(ssh_key::is_private)
    })
}

/// Parses a cloud-config, or a template of one that is valid YAML before it is filled in.
fn parse(text: &str) -> Option<Value> {
    let mut first_lines = text.trim_start().lines().take(2);
    let is_config = first_lines.any(|line| line.trim_end().eq_ignore_ascii_case(super::CLOUD_CONFIG));
    let mut config: Value = is_config.then(|| serde_yaml_ng::from_str(text).ok()).flatten()?;
    config.apply_merge().ok().map(|()| config)
}
