//! Reads commands from the manual, so that the tests type exactly what a new user reads.

/// The commands that are typed at one place, such as "first host" or "your own machine".
#[derive(Debug, PartialEq, Eq)]
pub struct Place {
    /// The comment above the commands.
    pub name: String,
    pub lines: Vec<Line>,
}

/// A command, and whether it asks for what the last one printed.
#[derive(Debug, PartialEq, Eq)]
pub struct Line {
    pub command: String,
    pub asks: bool,
}

/// The places of each block of commands in the section `title` of `page` in the manual.
pub fn read(page: &str, title: &str) -> Vec<Vec<Place>> {
    let path = format!("{}/../docs/{page}", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(path).expect("the manual has this page");
    let section = text.split("\n## ").find_map(|section| section.strip_prefix(title)?.strip_prefix('\n'));
    let section = section.unwrap_or_else(|| panic!("{page} has no section {title:?}"));
    section
        .split("```sh\n")
        .skip(1)
        .map(|block| places(block.split("```").next().unwrap_or_default()))
        .collect()
}

fn places(block: &str) -> Vec<Place> {
    let mut places: Vec<Place> = Vec::new();
    for line in block.lines().filter(|line| !line.is_empty()) {
        if let Some(name) = line.strip_prefix("# ") {
            places.push(Place { name: name.to_owned(), lines: Vec::new() });
            continue;
        }
        let (command, comment) = line.split_once(" #").unwrap_or((line, ""));
        let line = Line { command: command.trim().to_owned(), asks: comment.contains("paste it") };
        match places.last_mut() {
            Some(place) => place.lines.push(line),
            None => places.push(Place { name: String::new(), lines: vec![line] }),
        }
    }
    places
}

#[test]
fn commands_are_read_with_their_places() {
    let line = |command: &str, asks| Line { command: command.to_owned(), asks };
    let read = places("a --b c   # why\n\n# there\nd -        # asks for it: paste it\n");
    let expected = [("", vec![line("a --b c", false)]), ("there", vec![line("d -", true)])];
    assert_eq!(read, expected.map(|(name, lines)| Place { name: name.to_owned(), lines }));
}
