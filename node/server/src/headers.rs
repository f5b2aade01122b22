//! Descriptions of the headers that many routes share, for the OpenAPI document.

use utoipa::IntoParams;

/// Headers that every write takes.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[allow(dead_code)] // Only its description is used; `intent.rs` reads the headers.
pub struct WriteHeaders {
    /// Makes the write take effect once, however often you send it. The key has 1 to 128 visible ASCII characters. The
    /// cluster stores it with the response for its last 16,384 changes. Also send `Holm-Seen` if you might repeat the
    /// request later than that.
    #[param(rename = "Idempotency-Key", required = false, max_length = 128)]
    idempotency_key: Option<String>,
    /// The `Holm-Revision` of any response that you received before the first attempt. Send the same value with every
    /// attempt. A repeated request whose key is no longer stored is then refused as `expired`. Without this header it
    /// would take effect a second time.
    #[param(rename = "Holm-Seen", required = false)]
    holm_seen: Option<u64>,
    /// The name of the project. The default is `default`. Names are looked up in this project, and new records belong
    /// to it. Each project has its own idempotency keys.
    #[param(rename = "Holm-Project", required = false, max_length = 63)]
    holm_project: Option<String>,
    /// `wait=N` limits the time until the response to N seconds (RFC 7240). The default and the maximum are 10.
    #[param(rename = "Prefer", required = false, example = "wait=3")]
    prefer: Option<String>,
}

/// The header of everything that belongs to projects.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[allow(dead_code)] // As above; `project.rs` reads it.
pub struct ProjectHeader {
    /// The name of the project. The default is `default`. Names are looked up in this project, and lists show its records.
    #[param(rename = "Holm-Project", required = false, max_length = 63)]
    holm_project: Option<String>,
}

/// The header of reads that can name a wait.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[allow(dead_code)] // As above; `wait.rs` reads it.
pub struct GoalHeader {
    /// Adds `Holm-Wait` to the response. A VM that is read by its id has the goals `running`, `off`, `paused`, `deleted`,
    /// `protected`, `cd-1` and `cd-2`, and such a volume has `deleted`. The access settings have `keys` and `rotated`, the top
    /// has `rotated`, and a rolling reboot or an upgrade has `ended`.
    #[param(rename = "Holm-Goal", required = false)]
    holm_goal: Option<String>,
}

/// The header of writes to one record.
#[derive(IntoParams)]
#[into_params(parameter_in = Header)]
#[allow(dead_code)] // As above.
pub struct MatchHeader {
    /// The revision that the record must still have, in double quotes.
    #[param(rename = "If-Match", required = false, example = "\"42\"")]
    if_match: Option<String>,
}
