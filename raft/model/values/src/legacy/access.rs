//! Frozen texts about the certificate authority, keys and tokens.

pub const TEXTS: &[(&str, &str)] = &[
    ("der_length", "is {length} bytes long, must be 1 to {max}"),
    ("authority_exists", "the cluster has a certificate authority already: {fingerprint}"),
    ("authority_fingerprint", "its certificate's SHA-256 is {fingerprint}"),
    ("cluster_not_closed", "the cluster is not closed, and relies on no keys: `holm access close` closes it"),
    ("authority_not_due", "this authority is not to be replaced"),
    ("key_of_other_node", "is that of node `{node}`"),
    ("nodes_without_key", "these nodes have no key yet, start `holmd` there: {nodes}"),
    ("no_authority", "the cluster has no certificate authority yet"),
    (
        "authority_being_replaced",
        "the cluster is replacing its certificate authority, which would stay in force: try again in a moment",
    ),
    ("access_changed", "from {before} to {after}"),
    (
        "no_authority_for_token",
        "the cluster has no certificate authority yet, by which a joining node could tell it from another",
    ),
    ("join_token_ttl", "must be 1 to {max_s}"),
    ("too_many_join_tokens", "at most {max} join tokens"),
    ("replacement_token_uses", "must be 1, since one node takes the place of another"),
    (
        "token_is_for_cells",
        "the token admits a cluster as a cell, not a node: make one with `holm node token create`",
    ),
    ("join_token_expired", "the join token has expired: make a new one with `holm node token create`"),
    (
        "join_token_used_up",
        "the join token has admitted as many nodes as it may: make a new one with `holm node token create`",
    ),
    ("token_name_reserved", "`{name}` is whom root on a node acts as: choose another"),
    (
        "administrator_with_project",
        "an administrator is one of the whole cluster: use the role `operator` for one project",
    ),
    ("access_token_ttl", "must be 1 to {max_s}; without it, it does not expire"),
    ("certificate_in_use", "is that of `{token}`: `holm access token delete {token}` first"),
    ("too_many_access_tokens", "at most {max} access tokens: delete those that have expired"),
    ("role_in_project", "{role} of project {project}"),
    (
        "join_needs_token",
        "the cluster admits nodes by a token only: `holm node token create` on a member makes one for `holmd join`",
    ),
];
