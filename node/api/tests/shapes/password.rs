//! Console passwords.

use holm_api::password::*;

#[test]
fn only_complete_hashes_that_cloud_init_knows_are_accepted() {
    let digest = "a".repeat(53);
    assert_eq!(checked_hash(&format!("$2b$10${digest}\n")), Some(format!("$2y$10${digest}")));
    assert!(checked_hash(&format!("$6$rounds=9000$salt${digest}")).is_some());
    for text in ["secret", "$6$salt$short", "$y$j9T$salt$DIGEST", "$6$$DIGEST", "$6$a\nroot:$DIGEST"] {
        assert_eq!(checked_hash(&text.replace("DIGEST", &digest)), None, "{text}");
    }
}
