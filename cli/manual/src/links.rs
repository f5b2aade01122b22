//! Checks that relative links lead to existing files and headings. Links to other sites are not followed.

use std::path::{Component, Path, PathBuf};

use crate::page::{Page, root};

/// Describes each broken link in `pages`.
pub fn broken_links(pages: &[Page]) -> Vec<String> {
    let mut broken = Vec::new();
    for page in pages {
        for (line, link) in &page.links {
            if let Err(reason) = check(pages, page, link) {
                broken.push(format!("{}:{line}: {link}: {reason}", page.path.display()));
            }
        }
    }
    broken
}

fn check(pages: &[Page], from: &Page, link: &str) -> Result<(), &'static str> {
    if link.contains("://") {
        return Ok(());
    }
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let path = resolve(&from.path, file).ok_or("the link leaves the repository")?;
    match pages.iter().find(|page| page.path == path) {
        Some(page) if anchor.is_empty() || page.anchors.contains(anchor) => Ok(()),
        Some(_) => Err("the page has no such heading"),
        None if root().join(path).exists() => Ok(()),
        None => Err("the file does not exist"),
    }
}

/// The path of `file` from the root of the repository, when it is linked from the page `from`.
fn resolve(from: &Path, file: &str) -> Option<PathBuf> {
    let mut path = from.to_owned();
    if !file.is_empty() {
        path.pop();
    }
    for component in Path::new(file).components() {
        match component {
            Component::Normal(name) => path.push(name),
            Component::CurDir => {}
            Component::ParentDir if path.pop() => {}
            _ => return None,
        }
    }
    Some(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_files_and_headings_are_reported() {
        let good = "# Here\n[a](#here) [b](../b.md#there) [c](../Cargo.toml) [d](https://example.org/x#y)\n";
        let bad = "[e](#there) [f](b.md) [g](../../b.md)\n";
        let pages = [Page::parse("docs/a.md", &format!("{good}{bad}")), Page::parse("b.md", "# There\n")];
        let expected = [
            "docs/a.md:3: #there: the page has no such heading",
            "docs/a.md:3: b.md: the file does not exist",
            "docs/a.md:3: ../../b.md: the link leaves the repository",
        ];
        assert_eq!(broken_links(&pages), expected);
    }

    #[test]
    fn repository_has_no_broken_links() {
        let broken = broken_links(&Page::all());
        assert!(broken.is_empty(), "{}", broken.join("\n"));
    }

    #[test]
    fn index_links_to_every_manual_page() {
        let pages = Page::all();
        let index = pages.iter().find(|page| page.path == Path::new("docs/README.md")).expect("it exists");
        let manual: Vec<&Page> =
            pages.iter().filter(|page| page.path.starts_with("docs") && page.path != index.path).collect();
        assert!(!manual.is_empty());
        for page in manual {
            let is_linked = index.links.iter().any(|(_, link)| Path::new("docs").join(link) == page.path);
            assert!(is_linked, "add {} to docs/README.md", page.path.display());
        }
    }
}
