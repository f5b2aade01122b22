//! Leads from the words of other products to Holm's commands. clap suggests only similar spellings, such as `restore` for `restart`.

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

const CPUS: &[&str] = &["--cores", "--cpus", "--cpu"];
const RESIZE: &str = "to change the size of a VM, run `holm vm resize VM` with --vcpus, --memory or --disk";

/// The command, the words that it does not know, and the tip.
const TIPS: &[(&[&str], &[&str], &str)] = &[
    (&["vm", "set"], &["--memory", "--ram", "--vcpus", "--disk", "--flavor"], RESIZE),
    (&["vm", "set"], CPUS, RESIZE),
    (&["vm", "set"], &["--name"], "to rename a VM, run `holm vm rename VM NAME`"),
    (&["vm", "create"], CPUS, "use --vcpus"),
    (&["vm", "resize"], CPUS, "use --vcpus"),
    (&["flavor", "create"], CPUS, "use --vcpus"),
    (
        &["vm", "snapshot"],
        &["snapshot"],
        "to take a snapshot, run `holm snapshot create VM`. See `holm snapshot --help`",
    ),
    (&["vm", "rollback"], &["rollback"], "to return to a snapshot, run `holm snapshot restore VM SNAPSHOT`"),
    (&["vm", "restart"], &["restart"], "to restart a VM, run `holm vm reboot VM`"),
    (&["vm", "vnc"], &["vnc"], "to use a VNC viewer, run `holm vm screen VM --listen`"),
    (&["vm", "shutdown"], &["shutdown"], "to shut a VM down, run `holm vm stop VM`"),
];

/// Replaces clap's suggestions for `words` if there is a better one.
pub fn with_tip(mut error: Error, words: &[String]) -> Error {
    let unknown = match error.kind() {
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        ErrorKind::InvalidSubcommand => error.get(ContextKind::InvalidSubcommand),
        _ => None,
    };
    let Some(ContextValue::String(unknown)) = unknown else { return error };
    let is_typed = |command: &[&str]| words.windows(command.len()).any(|typed| typed == command);
    if let Some((.., tip)) =
        TIPS.iter().find(|(command, wrong, _)| wrong.contains(&unknown.as_str()) && is_typed(command))
    {
        for kind in [ContextKind::SuggestedArg, ContextKind::SuggestedSubcommand, ContextKind::Usage] {
            error.remove(kind);
        }
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*tip).into()]));
    }
    error
}
