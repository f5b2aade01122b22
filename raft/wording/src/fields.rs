//! Texts about values of fields, and parts of other messages.

pub const TEXTS: &[(&str, &str)] = &[
    ("empty", "must not be empty"),
    ("too_long", "is {length} bytes long, but the maximum is {max}"),
    ("name_character", "contains {character|char}. Use only letters, digits, `-`, `_` and `.`"),
    ("name_start", "must begin with a letter or a digit"),
    ("name_like_id", "looks like an id. Choose a name that is not a UUID or a number"),
    ("out_of_range", "must be between {min} and {max}, but is {value}"),
    ("not_even", "must be an even number, but is {value}"),
    ("too_large", "must be at most {max}, but is {value}"),
    ("not_positive", "must be at least 1"),
    ("magnitude_too_large", "must be between -{max} and {max}"),
    ("batch_size", "must have between 1 and {max} entries, but has {count}"),
    ("too_many_entries", "has {count} entries, but the maximum is {max}"),
    ("listed_twice", "lists `{name}` twice"),
    ("path_not_absolute", "must be an absolute path, for example /dev/disk/by-id/…"),
    ("path_not_normal", "must be the path of a file, without `//`, `.`, `..` or a trailing `/`"),
    ("private_ssh_key", "is a private key. Use the public key from the file that ends in .pub"),
    ("not_an_ssh_key", "is not an SSH public key. Use a line such as `ssh-ed25519 AAAA… name`"),
    ("control_characters", "must not contain control characters"),
    ("cmdline_too_long", "is {length} bytes long, but a kernel reads at most {max}"),
    ("cmdline_character", "contains {character|char}, but a kernel reads only printable ASCII"),
    ("key_too_long", "has a key of {length} bytes, but the maximum is {max}"),
    (
        "invalid_key",
        "has the invalid key {key|quoted}. A key consists of 1 to {max} letters, digits and `-_./:`",
    ),
    ("invalid_trait_demand", "`{key}={value}` is not valid. The value must be `required` or `forbidden`"),
    (
        "invalid_trait",
        "{name|quoted} is not a valid trait. Use a standard trait of OpenStack Placement, or `CUSTOM_` followed by \
         capital letters, digits and `_`",
    ),
    (
        "pcpu_not_allowed",
        "cannot contain PCPU. A flavor requests dedicated CPUs with `hw:cpu_policy=dedicated`, and quotas count them \
         as VCPU",
    ),
    (
        "invalid_resource_class",
        "{name|quoted} is not a valid resource class. Use VCPU, MEMORY_MB, DISK_GB or CUSTOM_…",
    ),
    ("idempotency_key_length", "must have between 1 and {max} characters"),
    ("id_taken", "is already used by another record"),
    ("more", "and {count} more"),
    ("labelled", "{label}: {message}"),
];
