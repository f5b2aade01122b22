//! The help of all commands, kept as golden files, and clap's own check of the definitions.

use clap::{Command, CommandFactory, Parser};

use super::*;

#[test]
fn clap_accepts_the_definitions_of_all_commands() {
    Cli::command().debug_assert();
    with_brief_help(Cli::command()).debug_assert();
}

/// The help of `command` and of all its subcommands.
fn help(command: &mut Command, path: &str, text: &mut String) {
    let path = format!("{path} {}", command.get_name());
    *text += &format!("$ {} --help\n{}\n", path.trim(), command.render_long_help());
    for below in command.get_subcommands_mut().filter(|below| below.get_name() != "help") {
        help(below, &path, text);
    }
}

#[test]
fn help_of_every_command_matches_its_golden_file() {
    let mut command = with_brief_help(Cli::command().term_width(100));
    for noun in command.get_subcommands_mut().filter(|noun| noun.get_name() != "help") {
        let name = noun.get_name().to_owned();
        let mut text = String::new();
        help(noun, "holm", &mut text);
        insta::assert_snapshot!(format!("help_{name}"), text);
    }
    insta::assert_snapshot!("help", command.render_long_help().to_string());
}

#[test]
fn only_help_builds_the_commands_that_were_not_typed() {
    let parsed = |last: &str| parse("1", &["holm", "vm", "show", last].map(OsString::from));
    let (command, _) = parsed("web").unwrap();
    let has_global_options = |noun: &str| {
        let show = command.find_subcommand(noun).unwrap().find_subcommand("show").unwrap();
        show.get_arguments().any(clap::Arg::is_global_set)
    };
    assert_eq!(["vm", "node"].map(has_global_options), [true, false]);
    let help = parsed("--help").unwrap_err().to_string();
    assert!(help.contains("For the global options") && !help.contains("Global options:"), "{help}");
}

#[test]
fn waiting_is_the_default_and_the_last_option_counts() {
    let limit = |args: &[&str]| {
        let words = ["holm", "vm", "start", "web"].into_iter().chain(args.iter().copied());
        let Noun::Vm(vm::Verb::Start(typed)) = Cli::try_parse_from(words).unwrap().noun else { panic!() };
        typed.wait.limit().map(|limit| limit.as_secs())
    };
    assert_eq!(limit(&[]), Some(900));
    assert_eq!(limit(&["--timeout", "90s"]), Some(90));
    assert_eq!(limit(&["--no-wait"]), None);
    assert_eq!(limit(&["--no-wait", "--wait"]), Some(900));
}

#[test]
fn endpoints_are_repeated_or_separated_by_commas() {
    let cli = Cli::try_parse_from(["holm", "check", "--endpoint", "a:1,b:2", "--endpoint", "c:3"]).unwrap();
    assert_eq!(cli.global.endpoints, ["a:1", "b:2", "c:3"]);
}

#[test]
fn every_command_is_under_one_topic() {
    let mut command = with_brief_help(Cli::command());
    for command in [&mut command.find_subcommand("vm").unwrap().clone(), &mut command] {
        let help = command.render_help().to_string();
        for name in command.get_subcommands().filter(|it| !it.is_hide_set()).map(Command::get_name) {
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}");
        }
    }
}

#[test]
fn words_of_other_products_lead_to_the_right_command() {
    for (typed, advised) in [
        ("holm vm create web --cores=2", "use --vcpus"),
        ("holm vm snapshot web", "holm snapshot create VM"),
        ("holm --project shop vm restart web", "holm vm reboot VM"),
        ("holm vm set web --memory 2G", "holm vm resize VM"),
    ] {
        let words: Vec<String> = typed.split(' ').map(str::to_owned).collect();
        let text = guidance::with_tip(Cli::try_parse_from(&words).unwrap_err(), &words).to_string();
        assert!(text.contains(advised) && text.matches("tip:").count() == 1, "{text}");
    }
}
