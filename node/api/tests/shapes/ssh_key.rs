//! The parser for SSH keys.

use holm_api::ssh_key::*;

const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti anna@till";

#[test]
fn key_is_read_with_tabs_comment_lines_and_options() {
    for text in [
        format!("\u{feff}{KEY}\r\n"),
        format!("  {KEY}\n\n"),
        KEY.replace(' ', "\t"),
        format!("# Anna's laptop\n{}\n  # until May\n", KEY.replace(' ', "  ")),
    ] {
        assert_eq!(read(&text).as_deref(), Ok(KEY), "{text:?}");
    }
    let options = "from=\"10.0.0.0/8\",command=\"echo a  b\"";
    let limited = read(&format!("{options}\t{KEY}")).unwrap();
    assert_eq!(limited, format!("{options} {KEY}"));
    assert_eq!(fingerprint(&limited), "SHA256:UCUiLr7Pjs9wFFJMDByLgc3NrtdU344OgUM45wZPcIQ");
}

#[test]
fn text_without_exactly_one_public_key_is_refused() {
    for (text, refusal) in [
        ("-----BEGIN OPENSSH PRIVATE KEY-----\nabc", Refusal::Private),
        (&format!("{KEY}\n# -----BEGIN RSA PRIVATE KEY-----"), Refusal::Private),
        ("---- BEGIN SSH2 ENCRYPTED PRIVATE KEY ----\nabc", Refusal::Private),
        ("PuTTY-User-Key-File-3: ssh-ed25519\n", Refusal::Private),
        ("---- BEGIN SSH2 PUBLIC KEY ----\nabc", Refusal::Rfc4716),
        ("ssh-ed25519 AAAA anna", Refusal::Invalid),
        ("# only a comment", Refusal::Invalid),
        (&format!("{KEY}\n{KEY}"), Refusal::Several),
    ] {
        assert_eq!(read(text), Err(refusal), "{text:?}");
    }
}
