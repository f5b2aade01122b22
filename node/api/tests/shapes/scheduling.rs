//! The short forms of selectors, taints and tolerations.

use holm_api::scheduling::*;

#[test]
fn selectors_have_a_short_form() {
    let read = |text: &str| text.parse::<Requirement>().map(|read| (read.operator, read.values.join("|")));
    for (text, operator, values) in [
        ("gpu", Operator::Exists, ""),
        (" !slow ", Operator::DoesNotExist, ""),
        ("disk=nvme", Operator::In, "nvme"),
        ("disk == nvme", Operator::In, "nvme"),
        ("disk != hdd", Operator::NotIn, "hdd"),
        ("disk in (nvme, ssd)", Operator::In, "nvme|ssd"),
        ("disk notin(hdd)", Operator::NotIn, "hdd"),
        ("cores > 8", Operator::Gt, "8"),
        ("cores<64", Operator::Lt, "64"),
    ] {
        assert_eq!(read(text), Ok((operator, values.to_owned())), "{text}");
    }
    for text in
        ["", "!", "disk in nvme", "disk in ()", "disk in (a", "= a", "disk =", "a b", "a >= 3", "!a = b"]
    {
        let refusal = read(text).expect_err(text).to_string();
        assert!(refusal.contains("is not a valid selector. Use a form such as `gpu`"), "{refusal}");
    }
}

#[test]
fn a_selector_is_shown_as_it_may_be_written() {
    for text in ["gpu", "!slow", "disk in (nvme,ssd)", "disk notin (hdd)", "cores > 8", "cores < 64"] {
        assert_eq!(text.parse::<Requirement>().unwrap().to_string(), text);
    }
}

#[test]
fn taints_and_tolerations_have_a_short_form() {
    for text in ["gpu=yes:NoSchedule", "gpu:PreferNoSchedule"] {
        assert_eq!(text.parse::<Taint>().unwrap().to_string(), text);
    }
    for text in ["gpu", "gpu=yes", "gpu:NoExecute", ":NoSchedule", "", "=a:NoSchedule"] {
        assert!(text.parse::<Taint>().is_err(), "{text}");
    }
    for text in ["gpu", "gpu=yes", "gpu=yes:NoSchedule", "gpu:NoSchedule", "*", "*:NoSchedule"] {
        assert_eq!(text.parse::<Toleration>().unwrap().to_string(), text);
    }
    assert_eq!(":NoSchedule".parse::<Toleration>().unwrap().to_string(), "*:NoSchedule");
    for text in ["", "*=a", "gpu:Never", "=a"] {
        assert!(text.parse::<Toleration>().is_err(), "{text}");
    }
}
