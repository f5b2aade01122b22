//! The wording that findings share with the CLI.

use std::time::Duration;

use holm_api::Timestamp;
use holm_api::text::*;

#[test]
fn moments_are_read() {
    let cases = [
        ("1970-01-01T00:00:00.000Z", Some(0)),
        ("2026-11-30T12:35:44.250Z", Some(1_796_042_144_250)),
        ("2024-02-29T23:59:59.9Z", Some(1_709_251_199_900)),
        ("2024-02-29T23:59:59Z", Some(1_709_251_199_000)),
        ("yesterday", None),
        ("2024-13-01T00:00:00Z", None),
    ];
    for (text, expected) in cases {
        assert_eq!(unix_ms(&Timestamp(text.into())), expected, "{text}");
    }
}

#[test]
fn ages_are_short() {
    let cases = [
        (0, "0s"),
        (119, "119s"),
        (120, "2m"),
        (7199, "119m"),
        (7200, "2h"),
        (12_000, "3h20m"),
        (172_800, "2d"),
        (367_200, "4d6h"),
        (1_000_000, "11d"),
    ];
    for (seconds, expected) in cases {
        assert_eq!(span(Duration::from_secs(seconds)), expected);
    }
    let ahead = Timestamp("1970-01-01T00:01:00.000Z".into());
    assert_eq!(Now(0).age(&ahead), "0s");
    assert_eq!((Now(0).until(&ahead), Now(60_001).until(&ahead)), ("in 60s".into(), "over".into()));
}

#[test]
fn short_durations_are_printed_exactly() {
    let cases = [(85, "85 ms"), (1600, "1.6 s"), (12_345, "12s")];
    for (ms, expected) in cases {
        assert_eq!(short(Duration::from_millis(ms)), expected);
    }
}

#[test]
fn sizes_of_a_vm_are_printed_exactly() {
    assert_eq!(sizes(2, 1742, 20), "2 vCPUs, 1742 MiB of memory, a disk of 20 GiB");
    assert_eq!(sizes(1, 2048, 0), "1 vCPU, 2 GiB of memory, no disk");
    assert_eq!(amount("MEMORY_MB", 65_536), "64 GiB");
    assert_eq!((amount("DISK_GB", 0), amount("VCPU", 16)), ("0 B".into(), "16".into()));
}

#[test]
fn sizes_are_binary() {
    let cases =
        [(0, "0 B"), (1023, "1023 B"), (1024, "1.0 KiB"), (4_404_019, "4.2 MiB"), (1 << 30, "1.0 GiB")];
    for (size, expected) in cases {
        assert_eq!(bytes(size), expected);
    }
    assert_eq!(bytes((1 << 20) - 1), "1.0 MiB");
    assert_eq!((share(512 << 20, 15 << 30), share(0, 100)), ("0.5/15.0 GiB".into(), "0/100 B".into()));
}
