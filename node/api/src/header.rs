//! Names of Holm's own headers, in the lower case that HTTP libraries want. Standard headers in use are `If-Match`,
//! `Range` and `Retry-After`.

/// Request: makes a write happen once however often it is sent; 1 to 128 visible ASCII characters. Remembered for
/// the last 16,384 changes of the cluster.
pub const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Request: the revision that the client knew before its first attempt. A key that is sent again after it was forgotten
/// is then refused as expired; without this header the write takes effect a second time.
pub const SEEN: &str = "holm-seen";
/// Request: the project by name; `default` if not given. Names are looked up in this project, new records belong to it,
/// and lists show its records.
pub const PROJECT: &str = "holm-project";
/// Request (RFC 7240): `wait=N` bounds how many seconds a write may take before it is answered; 10 if not given, and at
/// most. A client that can ask other nodes sends it, and learns in time that nothing was changed.
pub const PREFER: &str = "prefer";
/// Request: SHA-256 the uploaded bytes must have, in hex.
pub const SHA256: &str = "holm-sha256";
/// Response: the revision of the state the answer was made from.
pub const REVISION: &str = "holm-revision";
/// Response: `true` when an earlier request had the same key and this answer repeats its answer.
pub const DUPLICATE: &str = "holm-duplicate";
/// Response: `stale` when the local replica answered without asking the leader.
pub const CONSISTENCY: &str = "holm-consistency";
/// Response: id of the request, under which the daemon logs it; `request_id` in a problem.
pub const REQUEST_ID: &str = "holm-request-id";
/// Between nodes, response: how many bytes of data follow at most, when an image is sent without its holes.
pub const DATA_BYTES: &str = "holm-data-bytes";
/// Between nodes: this request was forwarded by the named node and must not be forwarded again.
pub const FORWARDED_BY: &str = "holm-forwarded-by";
/// Between nodes, request: role, project and name of the caller of a forwarded request. Ignored unless the sender proves by
/// its certificate that it is a node.
pub const CALLER: &str = "holm-caller";
/// Request and response: a console, tunnel or followed log is sent in frames (see [`crate::frame`]). Earlier releases ignore it.
pub const FRAMING: &str = "holm-framing";
/// The protocol of the console's HTTP upgrade.
pub const CONSOLE_PROTOCOL: &str = "holm-console";
/// The protocol of the HTTP upgrade that leads to a port of a guest.
pub const TUNNEL_PROTOCOL: &str = "holm-tunnel";
