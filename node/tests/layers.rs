//! Rules about the daemon's source code that the compiler does not enforce.

use std::fs;
use std::path::Path;

#[test]
fn operations_do_not_depend_on_http() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("ops/src");
    let (mut paths, mut checked) = (vec![source.clone()], 0);
    while let Some(path) = paths.pop() {
        if path.with_extension("") == source.join("http") {
            continue;
        } else if path.is_dir() {
            paths.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
            let mut words = code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_'));
            let forbidden =
                ["axum", "hyper", "hyper_util", "http_body_util", "utoipa", "StatusCode", "HeaderMap"];
            assert_eq!(words.find(|word| forbidden.contains(word)), None, "{}", path.display());
            assert!(!text.contains("http::") && !text.contains("::http"), "{}", path.display());
            checked += 1;
        }
    }
    assert!(checked > 10, "only {checked} files were found");
}
