//! The command line of `holmd`, for operators and service managers.

mod guests;
mod install;
mod repair;
mod run;
mod values;

use std::path::PathBuf;

use clap::{Parser, Subcommand};

pub use self::guests::{AllowGuests, Shim, StopGuests, TestGuest, Variant, Watchdog};
pub use self::install::{Init, Join, Node};
pub use self::repair::{Recover, Reset, SetAddress};
pub use self::run::Run;

/// The Holm daemon: the same on every node.
#[derive(Debug, Parser)]
#[command(name = "holmd", version, propagate_version = true)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// The commands of `holmd`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Make this host the first node of a new cluster.
    Init(Init),
    /// Make this host a further node of a cluster that runs.
    Join(Join),
    /// Run the daemon.
    Run(Run),
    /// Go on after most voters were lost for good. Without options it changes nothing: it shows what each node has, what
    /// would be lost, and what to type.
    Recover(Recover),
    /// Give this node other addresses, and tell it where other members are now. Its VMs run on.
    SetAddress(SetAddress),
    /// Take the node out of this host, so that it can join a cluster anew.
    ///
    /// For a node that was removed from its cluster, or whose data is damaged. Without --confirm it changes nothing, and says what
    /// it would delete.
    Reset(Reset),
    /// Power off every guest of this host, for its shutdown; the daemon need not run.
    StopGuests(StopGuests),
    /// Let guests start again that `stop-guests` holds off; a boot does the same.
    AllowGuests(AllowGuests),
    /// Feed the host's hardware watchdog for as long as no VM outlives its lease; see holm-watchdog.service.
    Watchdog(Watchdog),
    /// The process that parents one VM; started by the daemon.
    #[command(hide = true, disable_help_flag = true)]
    Shim(Shim),
    /// Write the built-in test guest, a kernel image of a few hundred bytes, to a file.
    TestGuest(TestGuest),
    /// Write the manual pages of this program into a folder.
    #[command(hide = true)]
    Manual { folder: PathBuf },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_sets_both_listen_addresses() {
        let listens = |words: &str| {
            let Command::Init(mut init) = Cli::try_parse_from(words.split(' ')).ok()?.command else {
                return None;
            };
            init.node.expand_address();
            Some(format!("{} {}", init.node.peer_listen, init.node.api_listen))
        };
        assert_eq!(listens("holmd init").unwrap(), "127.0.0.1:7461 127.0.0.1:7460");
        assert_eq!(listens("holmd init --address 192.0.2.1").unwrap(), "192.0.2.1:7461 192.0.2.1:7460");
        assert_eq!(listens("holmd init --address fd00::1").unwrap(), "[fd00::1]:7461 [fd00::1]:7460");
        assert_eq!(listens("holmd init --address 192.0.2.1 --api-listen 192.0.2.1:80"), None);
    }

    #[test]
    fn watchdog_timeout_is_read_as_people_write_durations() {
        for (text, seconds) in [("4", 4), ("4s", 4), ("4 seconds", 4), ("4.9s", 4), ("10m", 600)] {
            let cli = Cli::try_parse_from(["holmd", "watchdog", "--timeout", text]).expect(text);
            assert!(matches!(cli.command, Command::Watchdog(args) if args.timeout == seconds), "{text}");
        }
        for (text, why) in
            [("1s", "from `2s` to `10m`"), ("11m", "from `2s` to `10m`"), ("soon", "not a duration")]
        {
            let error =
                Cli::try_parse_from(["holmd", "watchdog", "--timeout", text]).expect_err(text).to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
