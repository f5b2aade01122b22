//! The errors for wrong numbers, in every command.

use std::any::TypeId;
use std::ffi::OsString;

use clap::{Arg, Command, CommandFactory};

use super::{Cli, parse};

fn arguments(command: &Command) -> Vec<Arg> {
    command.get_arguments().cloned().chain(command.get_subcommands().flat_map(arguments)).collect()
}

#[test]
fn no_number_is_refused_in_the_terms_of_rust() {
    let integers = [
        TypeId::of::<u8>(),
        TypeId::of::<u16>(),
        TypeId::of::<u32>(),
        TypeId::of::<u64>(),
        TypeId::of::<usize>(),
        TypeId::of::<i32>(),
        TypeId::of::<i64>(),
    ];
    let mut numbers = arguments(&Cli::command());
    numbers.retain(|arg| integers.iter().any(|integer| arg.get_value_parser().type_id() == *integer));
    assert!(numbers.len() > 30, "{}", numbers.len());
    let mut wrong = Vec::new();
    for number in numbers {
        let option = Arg::new("n").long("n").value_parser(number.get_value_parser().clone());
        for value in ["many", "", "-1", "99999999999", "99999999999999999999999"] {
            let parsed =
                Command::new("holm").arg(&option).try_get_matches_from(["holm", &format!("--n={value}")]);
            let message = parsed.err().map(|error| error.to_string()).unwrap_or_default();
            if ["..", "invalid digit", "target type", "empty string"]
                .iter()
                .any(|term| message.contains(term))
            {
                wrong.push(format!("{}: {message}", number.get_id()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.concat());
}

#[test]
fn negative_value_is_refused_by_its_option() {
    let cases = [
        ("vm create a --image i --memory -1G", "'--memory <SIZE>': `-1G` is not a valid size"),
        ("vm create a --image i --memory 1G --vcpus -1", "'--vcpus <N>': must not be negative"),
        ("vm stop a --timeout -5s", "invalid value '-5s' for '--timeout <DURATION>'"),
        ("ui --port -1", "'--port <PORT>': must not be negative"),
        ("ui --port 70000", "'--port <PORT>': the number is too large"),
    ];
    for (line, expected) in cases {
        let words: Vec<_> = format!("holm {line}").split(' ').map(OsString::from).collect();
        let error = parse("1", &words).unwrap_err().to_string();
        assert!(error.contains(expected), "{line}: {error}");
    }
}
