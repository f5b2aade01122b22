//! `holm vm ssh`: runs the system's `ssh`, which reaches the guest through any node's API (`holm vm tunnel` is its
//! `ProxyCommand`). This process becomes that ssh, which so has the terminal, signals and exit code.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use holm_api::{Image, Vm, VmStatus};

use crate::args::connect::Ssh;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::note;

/// Glance's name for the image property with the login name.
const LOGIN_PROPERTY: &str = "os_admin_user";

pub async fn run(cx: &Context, typed: &Ssh) -> Result<(), Error> {
    let vm: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
    if matches!(vm.status, VmStatus::Shutoff | VmStatus::Error | VmStatus::Paused | VmStatus::Deleting) {
        let hint = match vm.status {
            VmStatus::Shutoff => format!("to start it, run `holm vm start {}`", vm.full_name()),
            VmStatus::Paused if vm.pause_requested => {
                format!("to resume it, run `holm vm resume {}`", vm.full_name())
            }
            _ => format!("run `holm vm show {}` for details", vm.full_name()),
        };
        return Err(Error::Failed {
            detail: format!("cannot log in to VM `{}`, because it is {}", vm.full_name(), vm.status),
            hint: Some(hint),
        });
    }
    let user = match &typed.user {
        Some(user) => Some(user.clone()),
        None => login_name(cx, &vm).await?,
    };
    let program = std::env::current_exe().map_err(Error::file("find", "holm"))?;
    let endpoints: Vec<_> = cx.client.endpoints().iter().map(ToString::to_string).collect();
    let mut ssh = Command::new("ssh");
    ssh.args(arguments(&vm, user.as_deref(), typed, &program))
        .env("HOLM_ENDPOINTS", endpoints.join(","))
        .env(crate::in_cell::VARIABLE, cx.client.cell().unwrap_or_default())
        .env("HOLM_PROJECT", &cx.project);
    // By name: the secret stays in the file. A login from HOLM_TOKEN is inherited.
    if let Some(context) = &cx.context {
        ssh.env("HOLM_CONTEXT", context);
    }
    let error = ssh.exec();
    Err(match error.kind() {
        io::ErrorKind::NotFound => Error::Failed {
            detail: "`ssh` is not installed on this machine".into(),
            hint: Some("install an OpenSSH client".into()),
        },
        _ => Error::failed(format!("cannot start ssh: {error}")),
    })
}

/// The login name from the image's properties. If the image is gone or has none, ssh decides.
async fn login_name(cx: &Context, vm: &Vm) -> Result<Option<String>, Error> {
    let booted = vm.rescue.as_ref().unwrap_or(&vm.image);
    let image: Option<Image> = cx.client.find(&path::of("images", &booted.id.to_string(), "")?).await?;
    let user = image.and_then(|image| image.properties.get(LOGIN_PROPERTY).cloned());
    if user.is_none() {
        note(&format!(
            "image `{}` does not specify a login user, so ssh uses its default. To choose a user, add \
             --user NAME",
            booted.name
        ));
    }
    Ok(user)
}

fn arguments(vm: &Vm, user: Option<&str>, typed: &Ssh, program: &Path) -> Vec<OsString> {
    let option = |text: String| ["-o".into(), OsString::from(text)];
    // A new disk has new host keys. The name contains the disk's epoch, so that ssh mistakes neither the new keys nor
    // another VM of the same name for an attack. A migration keeps the disk, and therefore the known keys.
    let mut host_key = format!("holm-{}-{}", vm.id, vm.disk_epoch.or(vm.epoch).unwrap_or_default());
    // A rescue and a rebuild make new keys within one epoch. A rebuild also changes the instance id.
    if vm.rescue.is_some() {
        host_key += &format!("-rescue-{}", vm.run);
    } else if let Some(instance) = vm.origin.as_ref().and_then(|origin| origin.instance_id) {
        host_key += &format!("-{instance}");
    }
    let proxy = format!(
        "ProxyCommand={} vm tunnel --timeout {}s {} %p",
        quoted(&program.to_string_lossy()),
        typed.timeout.as_secs(),
        vm.id
    );
    let mut arguments = Vec::new();
    arguments.extend(option(proxy));
    arguments.extend(option(format!("HostKeyAlias={host_key}")));
    arguments.extend(option("StrictHostKeyChecking=accept-new".into()));
    // A connection that is shared by name could lead to an earlier VM of that name.
    arguments.extend(option("ControlPath=none".into()));
    arguments.extend(["-p".into(), typed.port.to_string().into()]);
    if let Some(user) = user {
        arguments.extend(["-l".into(), user.into()]);
    }
    if let Some(file) = &typed.identity {
        arguments.extend(["-i".into(), file.into()]);
        arguments.extend(option("IdentitiesOnly=yes".into()));
    }
    arguments.extend(["--".into(), OsString::from(&vm.name)]);
    arguments.extend(typed.command.iter().map(OsString::from));
    arguments
}

/// Quotes a word for the shell, without anything that ssh would expand.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''").replace('%', "%%"))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::output::record::fixtures::active;

    #[derive(Parser)]
    struct Typed {
        #[command(flatten)]
        ssh: Ssh,
    }

    fn typed(words: &str) -> Ssh {
        Typed::try_parse_from(words.split(' ')).expect(words).ssh
    }

    #[test]
    fn migration_keeps_the_known_host_keys() {
        let of = |vm: &Vm| arguments(vm, None, &typed("ssh web"), Path::new("holm"));
        let replaced = Vm { epoch: Some(99), ..active() };
        assert_ne!(of(&replaced), of(&active()));
        assert_eq!(of(&Vm { disk_epoch: active().epoch, ..replaced }), of(&active()));
    }

    #[test]
    fn ssh_reaches_the_guest_through_the_api_and_knows_its_disk_by_the_epoch() {
        let vm = active();
        let typed = typed("ssh web -i key -- uptime -p");
        let arguments = arguments(&vm, Some("debian"), &typed, Path::new("/opt/it's 5%/holm"));
        let arguments: Vec<_> = arguments.iter().map(|word| word.to_string_lossy()).collect();
        let proxy = format!(r"ProxyCommand='/opt/it'\''s 5%%/holm' vm tunnel --timeout 300s {} %p", vm.id);
        let alias = format!("HostKeyAlias=holm-{}-{}", vm.id, vm.epoch.expect("placed"));
        let expected = [
            "-o",
            &proxy,
            "-o",
            &alias,
            "-o",
            "StrictHostKeyChecking=accept-new",
            "-o",
            "ControlPath=none",
            "-p",
            "22",
            "-l",
            "debian",
            "-i",
            "key",
            "-o",
            "IdentitiesOnly=yes",
            "--",
            &vm.name,
            "uptime",
            "-p",
        ];
        assert_eq!(arguments, expected);
    }
}
