//! Texts about people and their rights.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "name_not_email",
        "must be an email address such as `anna@example.com` if it contains `@`. \
         Use only letters, digits, `-`, `_`, `.` and `+` in both parts",
    ),
    ("cell_limit_in_cell", "cannot be used in a cell. Set this limit in the top, `{top}`"),
    ("sso_changed", "the settings of single sign-on have changed. Sign in again"),
    ("sign_in_repeated", "this response of the provider was already used. Sign in again"),
    (
        "person_removed",
        "`{name}` was removed from this cluster. \
         An administrator can undo that with `holm access person readmit {name}`",
    ),
    (
        "person_unmapped",
        "none of your groups has access to this cluster. \
         An administrator can give a group access with `holm access group set GROUP --role ROLE`",
    ),
    ("person_unknown", "there is no person `{name}`. `holm access person list` lists the people"),
    (
        "group_not_mapped",
        "the group `{group}` has no rights in this cluster. `holm access group list` lists the groups",
    ),
    (
        "too_many_mapped_groups",
        "at most {max} groups can have rights. Delete one with `holm access group delete GROUP`",
    ),
    (
        "too_many_sign_ins",
        "the cluster has reached its limit of {max} sign-ins. Use an access token, or try again later",
    ),
    (
        "too_many_people",
        "the cluster has reached its limit of {max} people. \
         An administrator can free the record of a removed person with `holm access person readmit NAME`",
    ),
    (
        "top_tokens_kept",
        "the top's access tokens stay valid in the former cell `{cell}`. \
         Review them there with `holm access token list`",
    ),
    ("owner_lost_rights", "its owner no longer has these rights"),
    ("user_mapped_group", "single sign-on group {name}"),
    (
        "person_not_added",
        "there is no person `{name}`. Check the name with `holm access person list`, or add the person with \
         `holm access person set {name}`",
    ),
    ("person_name_reserved", "cannot be `{name}`, because that would suggest Holm itself or root on a node"),
    (
        "tokens_without_owner",
        "`{name}` was not removed, because they have created tokens that have no owner: {tokens}. \
         Add `--delete-tokens` to delete these too, or `--keep-as-services` if programs need them. \
         To decide for each token, first use `holm access token delete`, `holm access person link` or \
         `holm access person unlink`",
    ),
    (
        "credential_has_owner",
        "`{name}` is an application credential, so it belongs to the owner of the token that created it",
    ),
    ("token_of_top", "`{name}` is a copy of a token of the top `{top}`. Set its owner there"),
    (
        "problem_sign_ins_failing",
        "the latest sign-ins at node {node} have failed, because {cause}. Run `holm access sso try` to see the details. \
         The next successful sign-in ends this warning",
    ),
    ("problem_audit_export", "node {node} keeps trying to send the records, but {cause}"),
];
