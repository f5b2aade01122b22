//! Reads the value of `--readiness`. The cluster validates the combination.

use holm_api::vm::Readiness;

use super::value::{seconds, whole};

/// `none` gives the empty check, which removes the present one.
///
/// # Errors
/// The part that cannot be read.
pub fn parse(text: &str) -> Result<Readiness, String> {
    let mut check = Readiness::default();
    if text == "none" {
        return Ok(check);
    }
    for part in text.split(',').map(str::trim) {
        add(&mut check, part).map_err(|why| format!("`{part}`: {why}"))?;
    }
    if check.port.is_none() && !check.agent {
        return Err("give the whole check, with `port=N` or `agent`".to_owned());
    }
    Ok(check)
}

fn add(check: &mut Readiness, part: &str) -> Result<(), String> {
    match part.split_once('=') {
        None if part == "agent" => check.agent = true,
        None if part == "permanent" => check.permanent = true,
        Some(("port", value)) => check.port = Some(whole(value)?),
        Some(("path", value)) => check.path = Some(value.to_owned()),
        Some(("address", value)) => {
            check.address = Some(value.parse().map_err(|_| "must be an IPv4 address")?)
        }
        Some(("timeout", value)) => check.timeout_s = Some(seconds(value)?),
        Some(("fail-after" | "fail_after", value)) => check.fail_after_s = Some(seconds(value)?),
        Some(("max-reboots" | "max_reboots", value)) => check.max_reboots = whole(value)?,
        _ => {
            return Err(
                "use port=, path=, address=, agent, timeout=, permanent, fail-after= or max-reboots="
                    .to_owned(),
            );
        }
    }
    Ok(())
}
