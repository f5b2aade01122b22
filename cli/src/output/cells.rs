//! Decides whether a result names the cell of a VM. Scripts from before `NAME@CELL` must read the same text as they did.

/// Whether a person reads the result, or the command itself has `@CELL`.
pub fn are_shown() -> bool {
    let has_cell = |word: &str| word.contains('@') && !word.contains([' ', ':', '=']);
    super::stdout_is_terminal() || std::env::args_os().skip(1).any(|word| word.to_str().is_some_and(has_cell))
}

/// The sentence with `VM NAME` in place of `VM NAME@CELL`, unless cells [are shown](are_shown).
pub fn adapted(sentence: &str) -> String {
    if are_shown() { sentence.to_owned() } else { without_cells(sentence) }
}

fn without_cells(sentence: &str) -> String {
    let mut follows_noun = false;
    let words = sentence.split_inclusive(char::is_whitespace).map(|word| {
        let is_name = std::mem::replace(&mut follows_noun, matches!(word, "VM " | "named "));
        let Some((name, rest)) = word.split_once('@').filter(|_| is_name) else { return word.to_owned() };
        let cell = rest.trim_end().trim_end_matches(['.', ',', ':', '`']);
        format!("{name}{}", &rest[cell.len()..])
    });
    words.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_advised_commands_keep_the_cell() {
        let sentence = "VM shop/a@b.1 is now named c@b.1.\nVM c@b.1: run `holm vm start c@b.1`";
        assert_eq!(without_cells(sentence), "VM shop/a is now named c.\nVM c: run `holm vm start c@b.1`");
    }
}
