//! Names of Holm's own headers, in the lower case that HTTP libraries want. Standard headers in use are `If-Match`,
//! `Range` and `Retry-After`.

/// Request header that makes a repeated write take effect only once. It has 1 to 128 visible ASCII characters. The
/// cluster stores the keys of its last 16,384 changes.
pub const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Request header with the revision that the client had seen before its first attempt. If the cluster no longer stores
/// the idempotency key, it refuses the request as expired. Without this header, the write would take effect again.
pub const SEEN: &str = "holm-seen";
/// Request header with the name of the project. The default is `default`. Names are looked up in this project, new
/// records belong to it, and lists show its records.
pub const PROJECT: &str = "holm-project";
/// Request header (RFC 7240). `wait=N` limits a write to N seconds. The default and maximum is 10. A client can use it
/// to fail early and try another node.
pub const PREFER: &str = "prefer";
/// Request header with the expected SHA-256 of the uploaded bytes, in hex.
pub const SHA256: &str = "holm-sha256";
/// Response header with the revision of the state that the response is based on.
pub const REVISION: &str = "holm-revision";
/// Response header that is `true` if this response repeats the result of an earlier request with the same key.
pub const DUPLICATE: &str = "holm-duplicate";
/// Header of every response with status 202: a path to read until its `state` is no longer `running`.
pub const WAIT: &str = "holm-wait";
/// Header of a read: the response gets [`WAIT`] for this goal of the record.
pub const GOAL: &str = "holm-goal";
/// Header of a response to the path in [`WAIT`]: its result includes the last step, such as the start of a clone.
pub const LAST_STEP: &str = "holm-last-step";
/// Response header that is `stale` if the node responded from its local state without contacting the leader.
pub const CONSISTENCY: &str = "holm-consistency";
/// Response header with the id under which the daemon logs the request. A problem has the same id in `request_id`.
pub const REQUEST_ID: &str = "holm-request-id";
/// Between nodes, response: how many bytes of data follow at most, when an image is sent without its holes.
pub const DATA_BYTES: &str = "holm-data-bytes";
/// Between nodes: this request was forwarded by the named node and must not be forwarded again.
pub const FORWARDED_BY: &str = "holm-forwarded-by";
/// Between nodes, request: role, project and name of the caller of a forwarded request. Ignored unless the sender proves by
/// its certificate that it is a node.
pub const CALLER: &str = "holm-caller";
/// Request and response: a console, screen, tunnel or followed log is sent in frames (see [`crate::frame`]). Earlier releases ignore it.
pub const FRAMING: &str = "holm-framing";
/// The protocol of the console's HTTP upgrade.
pub const CONSOLE_PROTOCOL: &str = "holm-console";
/// The protocol of the screen's HTTP upgrade. It carries RFB.
pub const SCREEN_PROTOCOL: &str = "holm-screen";
/// The protocol of the HTTP upgrade that leads to a port of a guest.
pub const TUNNEL_PROTOCOL: &str = "holm-tunnel";
/// Request: the id of the restore operation that an uploaded disk belongs to.
pub const OPERATION: &str = "holm-operation";
/// Request: this dry run prepares the real request that follows, so the audit log omits it unless it is refused.
pub const PREVIEW: &str = "holm-preview";
/// Between nodes, response: the additions to the audit record of a forwarded request, as JSON.
pub const AUDIT_NOTES: &str = "holm-audit-notes";
