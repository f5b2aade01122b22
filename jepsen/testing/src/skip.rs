//! Reports tests that cannot run here. CI collects these lines, and recognises a missing program by "is not installed".

use std::fmt::Display;
use std::io::Write;
use std::path::PathBuf;

/// Prints `SKIPPED: test: reason`.
pub fn skip(test: impl Display, reason: impl Display) {
    // libtest hides what passing tests print with `eprintln!`. A single write keeps the line whole.
    drop(std::io::stderr().write_all(line(&test.to_string(), &reason.to_string()).as_bytes()));
}

fn line(test: &str, reason: &str) -> String {
    format!("SKIPPED: {test}: {}\n", reason.trim().replace('\n', " "))
}

/// Whether one of `programs` is missing. The test is then reported as skipped.
pub fn skips_without(test: &str, programs: &[&str]) -> bool {
    missing_program(programs).map(|reason| skip(test, reason)).is_some()
}

/// The reason for a skip, if one of `programs` is missing.
pub fn missing_program(programs: &[&str]) -> Option<String> {
    let missing = programs.iter().find(|program| find_program(program).is_none())?;
    Some(format!("{missing} is not installed"))
}

/// Finds a program by its absolute path, or by its name in `PATH`.
pub fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|dir| dir.join(name)).find(|file| file.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_names_only_the_missing_program() {
        assert_eq!(missing_program(&["sh", "/bin/sh"]), None);
        assert_eq!(missing_program(&["sh", "no-such-program"]).unwrap(), "no-such-program is not installed");
    }

    #[test]
    fn skip_is_one_line() {
        assert_eq!(line("a::b", "mount failed:\nbusy\n"), "SKIPPED: a::b: mount failed: busy\n");
    }
}
