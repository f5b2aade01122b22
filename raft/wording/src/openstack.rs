//! The OpenStack API, and the records that exist for its clients.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "flavor_with_vms",
        "the extra specs of flavor `{flavor}` cannot change while VM `{vm}` uses it, because restores and moves read them again. Create another flavor",
    ),
    (
        "credential_exceeds_owner",
        "an application credential needs a valid access token with at least its role and project, and cannot create another credential",
    ),
    ("time_has_passed", "must be in the future"),
    (
        "too_many_credentials",
        "the access token has reached its limit of {max} application credentials. Delete one first",
    ),
    ("credential_of", "application credential {label} of {owner}"),
    ("owner_deleted", "its owner was deleted"),
    (
        "image_has_file",
        "image `{image}` already has its file, which cannot be replaced. Create another image",
    ),
    (
        "image_protected",
        "image `{image}` is protected. To allow its deletion, run `holm image set {image} --property holm:protected=false`",
    ),
    ("property_needs_number", "{key} must be a whole number, not `{value}`"),
    ("property_needs_boolean", "{key} must be true or false, not `{value}`"),
    ("without_subnet", "without a subnet"),
    ("nothing_to_confirm", "VM `{vm}` has no resize or migration that awaits confirmation"),
    ("invalid_metadata_key", "`{key}` is not a valid key. Use letters, digits, spaces and -_./:"),
];
