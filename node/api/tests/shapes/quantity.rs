//! The parsers for quantities that users type.

use std::time::Duration;

use holm_api::quantity::*;

#[test]
fn durations_are_read_as_people_write_them() {
    let cases = [
        ("90", 90_000),
        ("0", 0),
        ("1.5", 1_500),
        ("250ms", 250),
        ("85 ms", 85),
        ("8.4s", 8_400),
        ("1.6 s", 1_600),
        ("60 seconds", 60_000),
        ("15m", 900_000),
        ("90 min", 5_400_000),
        ("1h30m", 5_400_000),
        ("1h 30min", 5_400_000),
        (" 1.5h ", 5_400_000),
        ("1 Hour", 3_600_000),
        ("1d", 86_400_000),
        ("4d6h", 367_200_000),
        ("2 weeks", 1_209_600_000),
        (".5h", 1_800_000),
    ];
    for (text, ms) in cases {
        assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
    }
}

#[test]
fn a_wrong_duration_is_answered_with_the_accepted_forms() {
    let too_long = ["99999999999999999999", "99999999999999999h"];
    for text in ["", " ", "s", "-1", "1h30", "30m1h", "1h1h", "1:30", "1.h", "1.2.3", "1 month"]
        .iter()
        .chain(&too_long)
    {
        let message = duration(text).expect_err(text).to_string();
        assert!(message.contains("Use a form such as `30s`"), "{message}");
    }
    let message = duration("1,5h").unwrap_err().to_string();
    assert_eq!(message, "`1,5h` contains a comma. Use a decimal point, for example `1.5`");
}

#[test]
fn sizes_are_binary_whatever_their_unit_is_called() {
    for text in ["2G", "2GB", "2GiB", "2Gi", "2 gb", "2.0 GiB", "2048M", "2048", "2147483648 B"] {
        assert_eq!(size(text, MIB), Ok(2048), "{text}");
    }
    assert_eq!(size("1.5G", MIB), Ok(1536));
    assert_eq!(size("512M", GIB), Ok(1), "rounded up");
    assert_eq!(size("20", GIB), Ok(20));
    assert_eq!(size("64k", 1), Ok(65_536));
    assert_eq!(
        size("9999999999999999999", MIB),
        Ok(9_999_999_999_999_999_999),
        "left to the cluster's limits"
    );
}

#[test]
fn a_wrong_size_is_answered_with_the_accepted_forms() {
    for text in ["", "G", "-1", "2 gigs", "2G5", "1.G", "G2", "99999999999999999999"] {
        let message = size(text, MIB).expect_err(text).to_string();
        assert!(message.contains("Use a form such as `512M`"), "{message}");
    }
    assert!(size("1,5G", MIB).unwrap_err().to_string().contains("contains a comma"));
}

#[test]
fn an_amount_is_a_size_where_its_class_counts_bytes() {
    assert_eq!(amount("MEMORY_MB", "64G"), Ok(65_536));
    assert_eq!(amount("DISK_GB", "2T"), Ok(2_048));
    assert_eq!(amount("MEMORY_MB", "1024"), Ok(1_024));
    assert_eq!(amount("VCPU", "16"), Ok(16));
    assert_eq!(amount("VCPU", "16G").unwrap_err().to_string(), "`16G` is not a whole number");
}
