use base64::prelude::BASE64_STANDARD;

use super::*;

fn block(label: &str, der: &[u8]) -> String {
    let lines: String = der.chunks(48).map(|line| BASE64_STANDARD.encode(line) + "\n").collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}

fn certificate(key: &rcgen::KeyPair, until_year: i32) -> String {
    let mut params = rcgen::CertificateParams::new(["holm.example.com".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(until_year, 1, 1);
    block("CERTIFICATE", params.self_signed(key).unwrap().der())
}

/// A certificate, its key, an earlier certificate of that key, and one of another key.
fn samples() -> [String; 4] {
    let [key, other] = [(); 2].map(|()| rcgen::KeyPair::generate().unwrap());
    [
        certificate(&key, 2030),
        block("PRIVATE KEY", &key.serialize_der()),
        certificate(&key, 2020),
        certificate(&other, 2040),
    ]
}

#[test]
fn saved_forms_give_the_same_chain() {
    let [own, key, earlier, issuer] = samples();
    let plain = format!("{own}{issuer}{key}");
    for text in [
        format!("\u{feff}{}", plain.replace('\n', "\r\n")),
        plain.replace('\n', "\r"),
        plain.replace('\n', " \n\n\t  "),
        plain.replace('\n', " "),
        plain.replace('\n', "\\r\\n"),
        plain.replace(' ', "\u{a0}"),
        format!("{}{}{}", own.trim(), issuer.trim(), key.trim()),
        format!("{key}{issuer}\u{feff}{own}"),
        format!("{earlier}{own}{issuer}{plain}"),
        format!("# {}\n{plain}", earlier.replace('\n', "\n# ")),
        format!("Bag Attributes\n  friendlyName: Köln\n{}{plain}", block("EC PARAMETERS", &[6, 0])),
        plain,
    ] {
        let (read, secret) = read(&text, &text).unwrap();
        let chain: Vec<_> = read.cert.iter().map(|der| block("CERTIFICATE", der)).collect();
        assert_eq!(chain, [own.as_str(), issuer.as_str()], "{text}");
        assert_eq!(block("PRIVATE KEY", secret.reveal()), key);
        assert_eq!(Details::of(&read.cert[0]).unwrap().validity.until, Timestamp(1_893_456_000_000));
    }
}

#[test]
fn each_mistake_has_its_own_refusal() {
    let [own, key, _, other] = samples();
    for (certificate, expected) in [
        (String::new(), Refusal::NoCertificate),
        (key.clone(), Refusal::OnlyKey),
        (block("NEW CERTIFICATE REQUEST", &[1]), Refusal::Request),
        (block("PKCS7", &[1]), Refusal::Pkcs7),
        (format!("{own}{}", &other[..100]), Refusal::DamagedCertificate),
        (block("CERTIFICATE", &[1]), Refusal::UnsupportedCertificate),
        (other, Refusal::Mismatch),
    ] {
        assert_eq!(read(&certificate, &key).err(), Some(expected));
    }
    for (key, expected) in [
        (own.clone(), Refusal::NoKey),
        (block("ENCRYPTED PRIVATE KEY", &[1]), Refusal::EncryptedKey),
        (key.replacen('\n', "\nProc-Type: 4,ENCRYPTED\n", 1), Refusal::EncryptedKey),
        (key[..100].to_owned(), Refusal::DamagedKey),
    ] {
        assert_eq!(read(&own, &key).err(), Some(expected));
    }
}
