//! A Markdown file, reduced to its code, its links and the anchors of its headings.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

/// The parts of a Markdown file that tests check.
#[derive(Debug, Default)]
pub struct Page {
    /// The path from the root of the repository.
    pub path: PathBuf,
    pub code: Vec<Code>,
    /// The line and the destination of each link and image.
    pub(crate) links: Vec<(usize, String)>,
    pub(crate) anchors: BTreeSet<String>,
}

/// Text that may contain shell commands.
#[derive(Debug, PartialEq, Eq)]
pub struct Code {
    pub line: usize,
    pub kind: CodeKind,
    pub text: String,
}

#[derive(Debug, PartialEq, Eq)]
pub enum CodeKind {
    /// Code within a sentence, which may mention a command without its arguments.
    Inline,
    /// A shell block, with the words that follow the language, such as `run`.
    Block(Vec<String>),
}

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

impl Page {
    /// Reads every Markdown file of the repository.
    pub fn all() -> Vec<Self> {
        let mut pages = Vec::new();
        let mut folders = vec![PathBuf::new()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(root().join(&folder)).expect("the repository is readable") {
                let entry = entry.expect("the repository is readable");
                let name = entry.file_name().to_string_lossy().into_owned();
                let path = folder.join(&name);
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    // Cargo marks its output directories, whatever their names.
                    let is_output = name == "target" || entry.path().join("CACHEDIR.TAG").exists();
                    if !name.starts_with('.') && !is_output && name != "node_modules" {
                        folders.push(path);
                    }
                } else if name.ends_with(".md") {
                    let text = fs::read_to_string(entry.path()).expect("Markdown files are UTF-8");
                    pages.push(Self::parse(path, &text));
                }
            }
        }
        pages.sort_by(|left, right| left.path.cmp(&right.path));
        pages
    }

    pub(crate) fn parse(path: impl Into<PathBuf>, text: &str) -> Self {
        let mut page = Self { path: path.into(), ..Self::default() };
        let mut heading: Option<String> = None;
        let mut block: Option<(usize, String, String)> = None;
        for (event, range) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
            let line = || text[..range.start].matches('\n').count() + 1;
            if let (Some(heading), Event::Text(part) | Event::Code(part)) = (&mut heading, &event) {
                heading.push_str(part);
            }
            match event {
                Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
                Event::End(TagEnd::Heading(_)) => page.add_anchor(&heading.take().unwrap_or_default()),
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push((line(), dest_url.into_string()));
                }
                Event::Code(code) => {
                    page.code.push(Code { line: line(), kind: CodeKind::Inline, text: code.into_string() });
                }
                Event::Start(Tag::CodeBlock(kind)) => {
                    let info = if let CodeBlockKind::Fenced(info) = kind { info } else { "".into() };
                    block = Some((line(), info.into_string(), String::new()));
                }
                Event::Text(part) => block.iter_mut().for_each(|(_, _, body)| body.push_str(&part)),
                Event::End(TagEnd::CodeBlock) => {
                    let (line, info, body) = block.take().expect("a block begins before it ends");
                    page.code.extend(shell_block(line, &info, body));
                }
                _ => {}
            }
        }
        page
    }

    /// Adds the anchor that GitHub gives to a heading. A repeated heading gets a number.
    fn add_anchor(&mut self, heading: &str) {
        let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        let anchor = kept.collect::<String>().to_lowercase().replace(' ', "-");
        let mut unique = anchor.clone();
        let mut repeats = 0;
        while !self.anchors.insert(unique) {
            repeats += 1;
            unique = format!("{anchor}-{repeats}");
        }
    }
}

/// The commands of a code block, or none if the block is in another language.
fn shell_block(line: usize, info: &str, body: String) -> Option<Code> {
    let mut words = info.split_whitespace();
    let text = match words.next() {
        None | Some("sh" | "bash" | "shell") => body,
        Some("console") => {
            body.lines().filter_map(|line| line.strip_prefix("$ ")).collect::<Vec<_>>().join("\n")
        }
        Some(_) => return None,
    };
    Some(Code { line, kind: CodeKind::Block(words.map(str::to_owned).collect()), text })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shell_code_is_extracted() {
        let text = "Run `a`.\n\n```sh run\nb\n```\n\n```toml\nc\n```\n\n```console\n$ d\noutput\n```\n";
        let code = |line, kind, text: &str| Code { line, kind, text: text.to_owned() };
        let expected = [
            code(1, CodeKind::Inline, "a"),
            code(3, CodeKind::Block(vec!["run".to_owned()]), "b\n"),
            code(11, CodeKind::Block(vec![]), "d"),
        ];
        assert_eq!(Page::parse("a.md", text).code, expected);
    }

    #[test]
    fn anchors_follow_github() {
        let page = Page::parse("a.md", "# A VM's `disk`, lost\n## Test\n## Test\n```sh\n# comment\n```\n");
        assert_eq!(Vec::from_iter(page.anchors), ["a-vms-disk-lost", "test", "test-1"]);
    }
}
