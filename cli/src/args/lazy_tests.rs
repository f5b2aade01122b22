//! A command that is built on demand equals the one in the complete tree.

use super::*;

fn complete() -> Command {
    fn at_once(command: Command) -> Command {
        command.mut_args(allow_negative).mut_subcommands(at_once)
    }
    let mut command = at_once(Cli::command().version("1"));
    command.build();
    command
}

fn definition(command: &Command) -> String {
    format!("{:?}", (Vec::from_iter(command.get_arguments()), Vec::from_iter(command.get_groups())))
}

fn compare(lazy: &mut Command, complete: &Command, path: &[&str]) {
    // Parsing builds the commands on the path, even if arguments are missing.
    let _ = lazy.try_get_matches_from_mut(path);
    let built = path[1..].iter().fold(&*lazy, |command, name| command.find_subcommand(name).unwrap());
    assert_eq!(definition(built), definition(complete), "{path:?}");
    for below in complete.get_subcommands().filter(|below| below.get_name() != "help") {
        compare(lazy, below, &[path, &[below.get_name()]].concat());
    }
}

#[test]
fn every_command_has_the_same_arguments() {
    compare(&mut unbuilt("1"), &complete(), &["holm"]);
}

#[test]
fn lines_have_the_same_result() {
    let mut complete = with_brief_help(complete());
    for (line, is_valid) in [
        ("holm -o json vm --project shop show web --stale", true),
        ("holm --endpoint a:1,b:1 vm list --endpoint c:1", true),
        ("holm vm copies show web --project -1", true),
        ("holm vm ssh web -- ls --help", true),
        ("holm vm create web --image linux --memory -1G", false),
        ("holm vm show", false),
        ("holm vm show --version", false),
        ("holm help vm show", false),
    ] {
        let [lazy, expected] = [&mut unbuilt("1"), &mut complete]
            .map(|command| command.try_get_matches_from_mut(line.split(' ')).map_err(|error| error.kind()));
        assert_eq!(expected.is_ok(), is_valid, "{line}");
        assert_eq!(lazy, expected, "{line}");
    }
}
