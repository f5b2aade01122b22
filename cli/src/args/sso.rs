//! `holm access sso …` and `holm access group …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use holm_api::Requirement;

use super::access::Role;
use super::delete::IfExists;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Test the settings of an OpenID Connect provider, and save them.
    ///
    /// First register a client with the redirect URI that `holm access sso show` prints. If the issuer and the client id
    /// stay the same, an option that you omit keeps its value.
    Set(Set),
    /// Sign in as a trial, and show the provider's claims and the rights that they would give. Nothing is saved.
    ///
    /// Without an issuer, the command tries the saved settings, with the options that you add. It exits with 1 if the
    /// person would be refused.
    Try(Try),
    /// Show the settings and the redirect URI.
    Show,
    /// Turn off single sign-on, and sign out all people who used it. Access tokens stay valid.
    Remove,
}

#[derive(Debug, Args)]
pub struct Set {
    /// The provider's URL, for example `https://id.example.com/realms/shops`.
    pub issuer: String,
    /// The id of the client that you registered with the provider.
    #[arg(long, value_name = "ID")]
    pub client_id: String,
    #[command(flatten)]
    pub options: Options,
    /// Only test the settings.
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Args)]
pub struct Try {
    /// The provider's URL [default: the saved one].
    #[arg(requires = "client_id")]
    pub issuer: Option<String>,
    /// The id of the client that you registered with the provider.
    #[arg(long, value_name = "ID", requires = "issuer")]
    pub client_id: Option<String>,
    #[command(flatten)]
    pub options: Options,
    /// Only print the link, instead of opening it in a browser.
    #[arg(long)]
    pub no_browser: bool,
}

#[derive(Debug, Args)]
pub struct Options {
    /// The file with the client's secret, or `-` for standard input.
    #[arg(long = "client-secret-file", value_name = "FILE")]
    pub client_secret: Option<PathBuf>,
    /// Remove the stored secret, because the client is public.
    #[arg(long, conflicts_with = "client_secret")]
    pub no_client_secret: bool,
    /// The PEM file with the authority of the provider's certificate [default: the authorities of each host].
    #[arg(long, value_name = "FILE")]
    pub ca_certificate: Option<PathBuf>,
    /// Remove the stored authority.
    #[arg(long, conflicts_with = "ca_certificate")]
    pub no_ca_certificate: bool,
    /// A scope to request. Can be repeated [default: profile, email and groups, if the provider offers them].
    #[arg(long = "scope", value_name = "SCOPE", value_delimiter = ',')]
    pub scopes: Vec<String>,
    /// The claim that lists a person's groups, or a path such as `realm_access.roles` [default: groups].
    #[arg(long, value_name = "CLAIM")]
    pub groups_claim: Option<String>,
    /// The text between the groups of a claim that is not a list, such as `,` or `; `. An empty one makes such a claim one
    /// group, which is the default.
    #[arg(long, value_name = "TEXT")]
    pub groups_separator: Option<String>,
}

#[derive(Debug, Subcommand)]
pub enum GroupVerb {
    /// Set the rights of a group's members.
    ///
    /// The command replaces the role and both limits. A change applies at once. A new group counts from a person's next
    /// sign-in.
    Set(SetGroup),
    /// List the groups that have rights.
    List,
    /// Remove the rights of a group's members. Those who have no other group are signed out.
    Delete {
        /// The name or id of the group.
        group: String,
        #[command(flatten)]
        missing: IfExists,
    },
}

#[derive(Debug, Args)]
pub struct SetGroup {
    /// The name or id of the group, exactly as the provider sends it.
    pub group: String,
    /// The permissions of the members.
    #[arg(long, value_enum)]
    pub role: Role,
    /// Limit the members to this project [default: all projects].
    // The same id as the option of every command, whose place it takes.
    #[arg(long, value_name = "NAME")]
    pub project: Option<String>,
    /// Limit the members to the cells with this label, such as region=north. If you repeat it, a cell must match all.
    #[arg(long, value_name = "REQUIREMENT")]
    pub cells: Vec<Requirement>,
}
