//! `holm access sessions …` as typed.

use clap::{Args, Subcommand};

use super::value::duration;

const LIMIT_MAX_S: u64 = 3650 * 86_400;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Set the idle limit and the total limit.
    ///
    /// The limits also apply to existing sessions and their consoles. A limit that you omit stays unchanged. They do
    /// not apply to `holm` and `holm ui`, which use your login. Each cell has its own limits.
    Set(Set),
    /// Show the limits.
    Show,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub struct Set {
    /// Sign a browser out after this time without input, for example `15m`. `off` removes the limit.
    #[arg(long, value_name = "DURATION", value_parser = limit)]
    pub idle: Option<Limit>,
    /// Sign a browser out this long after its sign-in, for example `8h`. `off` removes the limit.
    #[arg(long, value_name = "DURATION", value_parser = limit)]
    pub total: Option<Limit>,
}

#[derive(Clone, Copy, Debug)]
pub struct Limit {
    pub seconds: Option<u64>,
}

fn limit(text: &str) -> Result<Limit, String> {
    if matches!(text, "off" | "none" | "0") {
        return Ok(Limit { seconds: None });
    }
    match duration(text)?.as_secs() {
        seconds @ 1..=LIMIT_MAX_S => Ok(Limit { seconds: Some(seconds) }),
        _ => Err("must be between 1 second and 10 years, or `off`".to_owned()),
    }
}
