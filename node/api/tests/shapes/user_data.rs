//! The validation of user data.

use holm_api::user_data::*;

#[test]
fn line_ends_and_byte_order_mark_of_windows_are_repaired() {
    let read = read("\u{feff}#cloud-config\r\npackages:\r\n  - htop\r\n".as_bytes()).expect("taken");
    assert_eq!(read.text, "#cloud-config\npackages:\n  - htop\n");
    assert_eq!(read.warnings, Vec::<String>::new());
}

#[test]
fn every_format_of_cloud_init_is_taken() {
    for text in [
        "",
        "#cloud-config\n",
        "\n#Cloud-Config\nhostname: a\n",
        "#!/bin/sh\n\techo tab\n",
        "#include https://example.org/a\n",
        "#cloud-boothook\nx",
        "## template: jinja\n#cloud-config\n{% if a %}\n",
        "Content-Type: multipart/mixed; boundary=\"b\"\nMIME-Version: 1.0\n\n--b\n",
        "#cloud-config\nwrite_files:\n- path: /Makefile\n  content: |\n    all:\n    \ttrue\n",
    ] {
        assert_eq!(check(text).map(|taken| taken.warnings), Ok(Vec::new()), "{text:?}");
    }
}

#[test]
fn user_data_that_cloud_init_ignores_is_refused_with_the_cause() {
    let cases: &[(&[u8], &str)] = &[
        (b"\xff\xfe#\0c\0", "UTF-16"),
        (b"#\0c\0", "UTF-16"),
        (b"\x1f\x8b\x08\0", "gunzip"),
        (b"#cloud-config\nhostname: caf\xe9\n", "line 2 is not valid UTF-8"),
        (b"I2Nsb3VkLWNvbmZpZwo=", "base64"),
        (b"# cloud-config\nhostname: a\n", "without a space"),
        (b"packages: [htop]\n", "Begin with the line `#cloud-config`"),
        (b"Content-Type: multipart/mixed\n\n", "MIME-Version: 1.0"),
        (b"#cloud-config\npackages:\n\t- htop\n", "line 3 is indented with a tab"),
        (b"#cloud-config\nruncmd:\n  - [ls\nhostname: a\n", "not valid YAML"),
        (b"#cloud-config\n- htop\n", "has no keys"),
    ];
    for (bytes, cause) in cases {
        let refusal = read(bytes).expect_err(cause).to_string();
        assert!(refusal.contains(cause), "{refusal}");
    }
    let refusal = check(&format!("#!/bin/sh\n{}", "x".repeat(MAX_BYTES))).expect_err("too large");
    assert_eq!(refusal, Refusal::TooLarge { bytes: MAX_BYTES + 10 });
}

#[test]
fn broken_yaml_is_refused_with_its_line() {
    let refusal = check("#cloud-config\npackages:\n  - htop\n - vim\n").expect_err("indentation");
    assert!(matches!(refusal, Refusal::Yaml { line: Some(4), .. }), "{refusal:?}");
}

#[test]
fn keys_that_cloud_init_does_not_know_are_warned_of() {
    let taken = check("#cloud-config\npackage: [htop]\nhostname: a\n").expect("taken");
    assert_eq!(taken.warnings, ["cloud-init ignores the unknown key `package`"]);
    let taken = check("#cloud-config\nruncmd: [a]\nruncmd: [b]\n").expect("taken");
    assert!(taken.warnings[0].contains("the last value of a duplicate key"), "{:?}", taken.warnings);
}

#[test]
fn users_without_default_are_found_in_every_form() {
    let omits = |yaml: &str| omits_default_user(&format!("#cloud-config\n{yaml}\n"));
    for yaml in ["users: [{name: anna}]", "users: []", "users:", "users: anna,ben", "users: {default: false}"]
    {
        assert!(omits(yaml), "{yaml}");
    }
    for yaml in [
        "hostname: a",
        "users: [{name: anna}, default]",
        "users: [{name: default}]",
        "users: anna, default",
        "users: {default: true}",
        "user: ben\nusers: [anna]",
    ] {
        assert!(!omits(yaml), "{yaml}");
    }
    assert!(!omits_default_user("#!/bin/sh\nusers: []\n"));
}
