//! Frozen texts about values of fields, and parts of other messages.

pub const TEXTS: &[(&str, &str)] = &[
    ("empty", "must not be empty"),
    ("too_long", "is {length} bytes long, at most {max} are allowed"),
    ("name_character", "has {character|char}; use letters, digits, `-`, `_` and `.`"),
    ("name_start", "must begin with a letter or a digit"),
    ("name_like_id", "looks like an id; use a name that is not a UUID or a bare number"),
    ("out_of_range", "is {value}, must be {min} to {max}"),
    ("not_even", "is {value}, must be even"),
    ("too_large", "is {value}, must be at most {max}"),
    ("not_positive", "must be at least 1"),
    ("magnitude_too_large", "must be within ±{max}"),
    ("batch_size", "are {count}, must be 1 to {max}"),
    ("too_many_entries", "has {count} entries, at most {max} are allowed"),
    ("listed_twice", "names `{name}` twice"),
    ("path_not_absolute", "must be absolute, as /dev/disk/by-id/…"),
    ("path_not_normal", "must name a file, without `//`, `.`, `..` or a `/` at its end"),
    ("private_ssh_key", "is a private key: give the public one, from the file that ends in .pub"),
    ("not_an_ssh_key", "is no public key: give a line as `ssh-ed25519 AAAA… name`"),
    ("control_characters", "must not contain control characters"),
    ("key_too_long", "has a key of {length} bytes, at most {max} are allowed"),
    ("invalid_key", "has the key {key|quoted}; use 1 to {max} letters, digits and `-_./:`"),
    ("invalid_trait_demand", "{key}={value}: must be `required` or `forbidden`"),
    (
        "invalid_trait",
        "{name|quoted} is no trait: use CUSTOM_… of capitals, digits and `_`, or one of Placement's",
    ),
    (
        "pcpu_not_allowed",
        "PCPU: a flavor asks for dedicated CPUs with `hw:cpu_policy=dedicated`, and quotas count them as VCPU, like \
         all vCPUs",
    ),
    (
        "invalid_resource_class",
        "{name|quoted} is no resource class: use VCPU, MEMORY_MB, DISK_GB or CUSTOM_…",
    ),
    ("idempotency_key_length", "must be 1 to {max} characters"),
    ("id_taken", "is taken"),
    ("more", "and {count} more"),
    ("labelled", "{label}: {message}"),
];
