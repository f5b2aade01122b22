//! Limits the memory of the YAML scanner.
//!
//! A collection in brackets could turn out to be a key, unless it directly follows one. The scanner therefore stores all its
//! tokens, at about 100 bytes each, before the parser sees the first. It has no option for a limit, so its input enforces one.

use std::cell::Cell;
use std::iter::Chain;
use std::str::Chars;

use saphyr_parser::{BufferedInput, Input};

/// Most tokens that the scanner may read for one event. A full security group in JSON has 2,500 rules of 26 tokens.
pub const TOKENS_MAX: usize = 65_500;

/// Moves a bracket from below the key on `line` to that line, where the scanner does not store its contents. All values keep their lines.
pub fn with_bracket_after_key(text: &str, line: usize) -> Option<String> {
    let start: usize = text.split_inclusive('\n').take(line.checked_sub(1)?).map(str::len).sum();
    let key = text[start..].lines().next()?.split(" #").next()?.trim_end();
    let (before, after) = text.split_at(start + key.len());
    let mut value = after.trim_start();
    while value.starts_with('#') {
        value = value.split_once('\n')?.1.trim_start();
    }
    let rest = value.strip_prefix(['[', '{'])?;
    let (bracket, gap) = (&value[..1], &after[..after.len() - value.len()]);
    let is_key = key.rsplit_once(" &").map_or(key, |(key, _anchor)| key).ends_with(':');
    (is_key && !key.ends_with(['[', '{'])).then(|| format!("{before} {bracket}{gap} {rest}"))
}

pub struct LimitedInput<'a> {
    input: BufferedInput<Chain<Chain<Chars<'a>, Chars<'a>>, Chars<'a>>>,
    tokens: &'a Cell<usize>,
}

impl<'a> LimitedInput<'a> {
    /// The scanner fails when `tokens` exceeds [`TOKENS_MAX`].
    pub fn new(text: &'a str, tokens: &'a Cell<usize>) -> Self {
        let is_preamble = |line: &&str| {
            line.starts_with('%') || matches!(line.split('#').next().map(str::trim), Some("" | "---"))
        };
        let (preamble, body) =
            text.split_at(text.split_inclusive('\n').take_while(is_preamble).map(str::len).sum());
        // No key can follow this marker on its line, so a file in JSON is not stored as a whole.
        let marker = if body.trim_start().starts_with('{') { "--- " } else { "" };
        Self { input: BufferedInput::new(preamble.chars().chain(marker.chars()).chain(body.chars())), tokens }
    }
}

impl Input for LimitedInput<'_> {
    /// The scanner looks for a byte order mark once before each token, and fails if there is one within brackets. The test
    /// `large_lists_are_refused_early` fails if a release of the scanner changes that.
    fn next_char_is(&self, c: char) -> bool {
        if c == '\u{feff}' {
            self.tokens.set(self.tokens.get() + 1);
            if self.tokens.get() > TOKENS_MAX {
                return true;
            }
        }
        self.input.next_char_is(c)
    }

    fn lookahead(&mut self, count: usize) {
        self.input.lookahead(count);
    }

    fn buflen(&self) -> usize {
        self.input.buflen()
    }

    fn bufmaxlen(&self) -> usize {
        self.input.bufmaxlen()
    }

    fn raw_read_ch(&mut self) -> char {
        self.input.raw_read_ch()
    }

    fn raw_read_non_breakz_ch(&mut self) -> Option<char> {
        self.input.raw_read_non_breakz_ch()
    }

    fn skip(&mut self) {
        self.input.skip();
    }

    fn skip_n(&mut self, count: usize) {
        self.input.skip_n(count);
    }

    fn peek(&self) -> char {
        self.input.peek()
    }

    fn peek_nth(&self, n: usize) -> char {
        self.input.peek_nth(n)
    }

    fn peek_opt(&self) -> Option<char> {
        self.input.peek_opt()
    }
}
