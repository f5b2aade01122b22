//! The options that `main.rs` describes.

use std::collections::HashMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Options(HashMap<String, String>);

impl Options {
    pub fn read(cmdline: &str) -> Self {
        let program = std::env::args().next().unwrap_or_default();
        let file =
            std::fs::read_to_string(Path::new(&program).with_file_name("stand-in.conf")).unwrap_or_default();
        let words = file.split_whitespace().chain(cmdline.split_whitespace());
        let pairs = words.filter_map(|word| word.strip_prefix("stand-in.")?.split_once('='));
        Self(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// A positive number.
    pub fn number(&self, name: &str, default: u64) -> u64 {
        self.text(name).and_then(|text| text.parse().ok()).unwrap_or(default).max(1)
    }
}
