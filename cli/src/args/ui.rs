//! `holm ui` as typed.

use clap::Args;

#[derive(Debug, Args)]
pub struct Ui {
    /// The port on 127.0.0.1 [default: any free port].
    #[arg(long, value_parser = super::value::whole::<u16>)]
    pub port: Option<u16>,
    /// Only print the link, without starting a browser.
    #[arg(long)]
    pub no_browser: bool,
    /// Print a link to a node's own page and exit. The link signs in once, with your token, and expires after one
    /// minute. Use it for a phone or another computer.
    #[arg(long, conflicts_with_all = ["port", "no_browser"])]
    pub link: bool,
}
