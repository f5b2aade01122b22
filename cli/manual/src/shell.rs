//! Splits shell text into simple commands. This covers the syntax that a manual needs: quotes, comments, continued lines,
//! pipes, lists, redirections, here-documents and `$(...)`. Variables are not expanded.

use std::iter::Peekable;
use std::str::Chars;

/// Words that can precede the name of a program.
const PREFIXES: [&str; 9] = ["!", "$", "do", "else", "if", "sudo", "then", "until", "while"];

/// The words of each command in `text`, beginning with the program.
pub(crate) fn commands(text: &str) -> Vec<Vec<String>> {
    let mut splitter = Splitter { chars: text.chars().peekable(), commands: Vec::new() };
    splitter.list();
    splitter.commands
}

struct Splitter<'a> {
    chars: Peekable<Chars<'a>>,
    commands: Vec<Vec<String>>,
}

impl Splitter<'_> {
    /// Reads commands up to the end of the text or a closing parenthesis.
    fn list(&mut self) {
        let mut words = Vec::new();
        let mut document_end = None;
        while let Some(&next) = self.chars.peek() {
            match next {
                '#' => while self.chars.next_if(|c| *c != '\n').is_some() {},
                '<' | '>' => document_end = self.redirection().or(document_end),
                ' ' | '\t' => drop(self.chars.next()),
                '\n' | ';' | '|' | '&' | '(' | ')' => {
                    self.chars.next();
                    self.finish(std::mem::take(&mut words));
                    match next {
                        '(' => self.list(),
                        ')' => return,
                        '\n' => document_end.take().into_iter().for_each(|end| self.skip_document(end)),
                        _ => {}
                    }
                }
                _ => {
                    let word = self.word();
                    let is_descriptor =
                        matches!(word.as_deref(), Some("1" | "2")) && self.chars.peek() == Some(&'>');
                    words.extend(word.filter(|_| !is_descriptor));
                }
            }
        }
        self.finish(words);
    }

    fn finish(&mut self, words: Vec<String>) {
        let is_prefix = |word: &String| PREFIXES.contains(&word.as_str()) || word.contains('=');
        let command: Vec<String> = words.into_iter().skip_while(is_prefix).collect();
        if !command.is_empty() {
            self.commands.push(command);
        }
    }

    /// Skips a redirection. Returns the closing word if it begins a here-document.
    fn redirection(&mut self) -> Option<String> {
        let operator: String = std::iter::from_fn(|| self.chars.next_if(|c| "<>&".contains(*c))).collect();
        while self.chars.next_if_eq(&' ').is_some() {}
        self.word().filter(|_| operator == "<<")
    }

    fn skip_document(&mut self, end: String) {
        while self.chars.peek().is_some() {
            let line: String = self.chars.by_ref().take_while(|c| *c != '\n').collect();
            if line == end {
                return;
            }
        }
    }

    /// Reads one word without its quotes. Returns none if there was only a line continuation.
    fn word(&mut self) -> Option<String> {
        let mut word: Option<String> = None;
        let mut quote = None;
        while let Some(c) = self.chars.next_if(|c| quote.is_some() || !" \t\n;|&()<>".contains(*c)) {
            match (c, quote) {
                ('\'' | '"', None) => {
                    quote = Some(c);
                    word.get_or_insert_default();
                }
                (_, Some(open)) if c == open => quote = None,
                ('\\', None | Some('"')) => {
                    if let Some(escaped) = self.chars.next().filter(|c| *c != '\n') {
                        word.get_or_insert_default().push(escaped);
                    }
                }
                ('$', None | Some('"')) if self.chars.next_if_eq(&'(').is_some() => {
                    self.list();
                    word.get_or_insert_default().push_str("$OUTPUT");
                }
                _ => word.get_or_insert_default().push(c),
            }
        }
        word
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_split_into_commands_and_words() {
        let cases: [(&str, &[&[&str]]); 7] = [
            ("a 'b c' \"d\" ''  # it's `e`\nf#g", &[&["a", "b c", "d", ""], &["f#g"]]),
            ("a b \\\n    c", &[&["a", "b", "c"]]),
            ("a | b && c; (d)", &[&["a"], &["b"], &["c"], &["d"]]),
            ("a 2 > file 2>&1 <input b", &[&["a", "2", "b"]]),
            ("A=1 sudo a b=c\nwhile d; do e", &[&["a", "b=c"], &["d"], &["e"]]),
            ("a \"$(b 'c' | d)\" e", &[&["b", "c"], &["d"], &["a", "$OUTPUT", "e"]]),
            ("a <<'EOF' b\nit's text\nEOF\nc", &[&["a", "b"], &["c"]]),
        ];
        for (text, expected) in cases {
            assert_eq!(commands(text), expected, "{text}");
        }
    }
}
