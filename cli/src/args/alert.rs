//! `holm alert …` as typed.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand, ValueEnum};

use super::delete::Delete;
use super::value::seconds;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the firing alerts.
    List {
        /// Also list the latest resolved alerts.
        #[arg(long)]
        all: bool,
    },
    /// Manage the webhooks and email addresses that receive alerts.
    #[command(subcommand)]
    Target(TargetVerb),
    /// Show or change the thresholds and delays of alerts.
    #[command(subcommand)]
    Policy(PolicyVerb),
}

impl Verb {
    pub fn only_reads(&self) -> bool {
        matches!(
            self,
            Self::List { .. }
                | Self::Target(TargetVerb::List | TargetVerb::Show { .. })
                | Self::Policy(PolicyVerb::Show)
        )
    }
}

#[derive(Debug, Subcommand)]
pub enum TargetVerb {
    /// Send alerts to a webhook or by email.
    ///
    /// The first target turns alerts on. Check each new target with `holm alert target test`.
    Create(Box<Create>),
    /// List the targets, and whether they receive their alerts.
    List,
    /// Show a target.
    Show {
        /// The name of the target.
        target: String,
    },
    /// Send a test message, and report whether the server accepted it.
    Test {
        /// The name of the target.
        target: String,
        /// The node that sends the message [default: the leader]. Any node can become the leader, so test each one.
        #[arg(long, value_name = "NODE")]
        node: Option<String>,
    },
    /// Delete targets. Deleting the last one turns alerts off.
    Delete(Delete),
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("channel").required(true).args(["url", "url_file", "to"])))]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// Replace the settings of an existing target, and keep its undelivered alerts.
    #[arg(long)]
    pub replace: bool,
    /// The URL that receives a POST request for each message.
    #[arg(long = "webhook", value_name = "URL", help_heading = "Webhook")]
    pub url: Option<String>,
    /// The file that contains the URL, which keeps a secret URL out of your shell's history. Use `-` for standard input.
    #[arg(long = "webhook-file", value_name = "FILE", help_heading = "Webhook")]
    pub url_file: Option<PathBuf>,
    /// The body of the request [default: json].
    #[arg(long, value_enum, conflicts_with = "to", help_heading = "Webhook")]
    pub format: Option<Format>,
    /// The file that contains a bearer token. Use `-` for standard input.
    #[arg(long = "token-file", value_name = "FILE", conflicts_with = "to", help_heading = "Webhook")]
    pub token: Option<PathBuf>,
    /// The address of a recipient. Repeat the option, or separate addresses with commas.
    #[arg(long = "email", value_name = "ADDRESS", value_delimiter = ',', requires = "server")]
    #[arg(help_heading = "Email")]
    pub to: Vec<String>,
    /// The SMTP server. The default port is 587.
    #[arg(long = "smtp", value_name = "HOST[:PORT]", conflicts_with = "url", help_heading = "Email")]
    pub server: Option<String>,
    /// The sender's address [default: the user if that is an address, or else the first recipient].
    #[arg(long, value_name = "ADDRESS", conflicts_with = "url", help_heading = "Email")]
    pub from: Option<String>,
    /// The encryption [default: implicit for port 465, none on loopback, or else starttls].
    #[arg(long, value_enum, conflicts_with = "url", help_heading = "Email")]
    pub tls: Option<Tls>,
    /// The user name for the SMTP server.
    #[arg(long, value_name = "NAME", requires = "password", conflicts_with = "url", help_heading = "Email")]
    pub user: Option<String>,
    /// The file that contains the user's password. Use `-` for standard input.
    #[arg(long = "password-file", value_name = "FILE", requires = "user", help_heading = "Email")]
    pub password: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Format {
    /// A JSON object with a field for each detail
    Json,
    /// A chat message for an incoming webhook of Slack
    Slack,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Tls {
    Starttls,
    Implicit,
    None,
}

#[derive(Debug, Subcommand)]
pub enum PolicyVerb {
    /// Show the policy.
    Show,
    /// Change the values that you specify, and keep the others.
    Set(SetPolicy),
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub struct SetPolicy {
    /// How long a problem must last before its alert begins, and be absent before the alert is resolved.
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub delay: Option<u32>,
    /// How long Holm collects changes for one message.
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    pub group: Option<u32>,
    /// The used share of a node's disk at which an alert begins, from 1 to 100.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    pub disk_percent: Option<u8>,
    /// The age of a VM's last backup at which an alert begins, or `never`. VMs with the tag `no-backup` are exempt.
    #[arg(long, value_name = "DURATION", value_parser = age_s)]
    pub backup_max_age: Option<u32>,
}

fn percent(text: &str) -> Result<u8, String> {
    let number = text.trim().trim_end_matches('%').parse().ok().filter(|number| (1..=100).contains(number));
    number.ok_or_else(|| "must be a whole number from 1 to 100".to_owned())
}

/// A duration, or 0 for never.
fn age_s(text: &str) -> Result<u32, String> {
    if text == "never" {
        return Ok(0);
    }
    let positive = |s| if s == 0 { Err("the duration must not be zero".to_owned()) } else { Ok(s) };
    seconds(text).and_then(positive).map_err(|why| format!("{why}. Use `never` to switch this off"))
}
