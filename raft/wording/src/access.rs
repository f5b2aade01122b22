//! Texts about the certificate authority, keys and tokens.

pub const TEXTS: &[(&str, &str)] = &[
    ("der_length", "must be between 1 and {max} bytes long, but has {length} bytes"),
    (
        "authority_exists",
        "the cluster already has a certificate authority with the fingerprint {fingerprint}",
    ),
    ("authority_fingerprint", "the SHA-256 of its certificate is {fingerprint}"),
    (
        "cluster_not_closed",
        "the cluster is not closed, so it uses no keys. To close it, run `holm access close`",
    ),
    ("authority_not_due", "no key rotation is waiting to replace this certificate authority"),
    ("key_of_other_node", "already belongs to node `{node}`"),
    ("nodes_without_key", "these nodes have no key yet: {nodes}. Start `holmd` on them, then try again"),
    ("no_authority", "the cluster has no certificate authority yet. Try again in a moment"),
    (
        "authority_being_replaced",
        "the cluster is replacing its certificate authority, and this change would keep the old one. Try again in a \
         moment",
    ),
    ("access_changed", "from {before} to {after}"),
    (
        "no_authority_for_token",
        "the cluster has no certificate authority yet, so a joining node could not verify it. Try again in a moment",
    ),
    ("join_token_ttl", "must be between 1 second and {max_s|duration}"),
    (
        "too_many_join_tokens",
        "the cluster has reached its limit of {max} join tokens. Delete one with `holm node token delete`",
    ),
    ("replacement_token_uses", "must be 1 for a token that replaces a node"),
    (
        "token_is_for_cells",
        "the token admits a cell, not a node. Create a join token with `holm node token create`",
    ),
    ("join_token_expired", "the join token has expired. Create a new one with `holm node token create`"),
    ("join_token_used_up", "the join token has no uses left. Create a new one with `holm node token create`"),
    ("token_name_reserved", "cannot be `{name}`, which is reserved for root on a node. Choose another name"),
    (
        "administrator_with_project",
        "cannot be combined with the administrator role, which applies to the whole cluster. For one project, use the \
         role `operator`",
    ),
    (
        "access_token_ttl",
        "must be between 1 second and {max_s|duration}. Omit it for a token that never expires",
    ),
    (
        "certificate_in_use",
        "already belongs to access token `{token}`. Delete that token first with `holm access token delete {token}`",
    ),
    (
        "too_many_access_tokens",
        "the cluster has reached its limit of {max} access tokens. Delete expired ones with `holm access token \
         delete`",
    ),
    ("role_in_project", "{role} of project {project}"),
    (
        "join_needs_token",
        "the cluster admits nodes only with a join token. Run `holm node token create` on a member, and pass the \
         token to `holmd join`",
    ),
];
