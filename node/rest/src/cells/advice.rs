//! Adds `@CELL` to the commands that a refusal advises. On the top, the name alone can be ambiguous or mean another VM.

use axum::body::Body;
use axum::http::header;
use axum::response::Response;
use holm_api::problem::MEDIA_TYPE;
use holm_model::State;
use holm_model::cell_vm::CellVm;
use holm_node_ops::{Result, next_actions};
use serde_json::{Value, json};

use super::relay::whole;

/// The number of words before the operands, as in `holm vm start`.
const VERB_WORDS: usize = 3;

/// The commands that a top does not pass on to the cell of a VM.
const LOCAL_COMMANDS: [&str; 8] =
    ["backup", "disk", "events", "node", "orphan", "trash", "vm clone", "volume"];

/// Rewrites the top's or the cell's refusal of a request about `vm`. Other responses pass unchanged.
pub async fn name_the_cell(state: &State, vm: &CellVm, answered: Result<Response>) -> Result<Response> {
    let Some(cell) = state.cells.site_name(vm) else { return answered };
    let response = answered.map_err(|mut failure| {
        failure.detail = in_commands(&failure.detail, vm.name(), cell);
        failure.hint = failure.hint.take().map(|hint| in_commands(&hint, vm.name(), cell));
        failure
    })?;
    if response.headers().get(header::CONTENT_TYPE).is_none_or(|kind| kind != MEDIA_TYPE) {
        return Ok(response);
    }
    let (mut parts, body) = response.into_parts();
    let mut bytes = whole(body, cell).await?;
    if let Ok(mut problem) = serde_json::from_slice::<Value>(&bytes) {
        in_problem(&mut problem, vm.name(), cell);
        bytes = problem.to_string().into();
        parts.headers.remove(header::CONTENT_LENGTH);
    }
    Ok(Response::from_parts(parts, Body::from(bytes)))
}

fn in_problem(problem: &mut Value, name: &str, cell: &str) {
    let mut texts = Vec::new();
    for field in ["detail", "hint"] {
        if let Some(Value::String(text)) = problem.get_mut(field) {
            *text = in_cell(&in_commands(text, name, cell), cell);
            texts.push(text.clone());
        }
    }
    if let Some(actions) = problem.get_mut("next_actions") {
        *actions = json!(next_actions::of(&texts));
    }
}

fn in_cell(text: &str, cell: &str) -> String {
    LOCAL_COMMANDS.iter().fold(text.to_owned(), |text, command| {
        text.replace(&format!("`holm {command}"), &format!("`holm --in-cell {cell} {command}"))
    })
}

fn in_commands(text: &str, name: &str, cell: &str) -> String {
    let rewrite = |command: &str| {
        let mut words: Vec<&str> = command.split(' ').collect();
        let works_on_top = match words[..] {
            ["holm", "vm", "clone", ..] => false,
            ["holm", "vm" | "snapshot" | "operation" | "risk", ..] => true,
            _ => false,
        };
        let operand = words.iter_mut().skip(VERB_WORDS).find(|word| word.rsplit('/').next() == Some(name));
        let Some(operand) = operand.filter(|_| works_on_top) else { return command.to_owned() };
        let full_name = format!("{operand}@{cell}");
        *operand = &full_name;
        words.join(" ")
    };
    text.split('`').map(rewrite).collect::<Vec<_>>().join("`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_actions_name_the_cell() {
        let detail = "run `holm vm set till --unprotect`".to_owned();
        let mut problem = json!({"next_actions": next_actions::of([&detail]), "detail": detail});
        in_problem(&mut problem, "till", "b");
        let action = &problem["next_actions"][0];
        assert_eq!(action["command"], json!(["holm", "vm", "set", "till@b", "--unprotect"]));
        assert_eq!(action["page"], json!(["vms", "till@b"]));
    }

    #[test]
    fn commands_that_the_top_does_not_pass_on_run_in_the_cell() {
        let expected = "`holm --in-cell b backup list till` or `holm vm stop till@b`";
        assert_eq!(in_cell("`holm backup list till` or `holm vm stop till@b`", "b"), expected);
        assert_eq!(in_cell(expected, "b"), expected);
    }

    #[test]
    fn only_the_operand_gets_the_cell() {
        for (name, text, expected) in [
            ("till", "VM `till`: run `holm vm start till`", "VM `till`: run `holm vm start till@b`"),
            ("till", "`holm snapshot delete shop/till till`", "`holm snapshot delete shop/till@b till`"),
            ("start", "`holm vm start start`", "`holm vm start start@b`"),
            ("till", "`holm vm stop till-2`", "`holm vm stop till-2`"),
            ("till", "`holm volume show till`", "`holm volume show till`"),
        ] {
            assert_eq!(in_commands(text, name, "b"), expected);
        }
    }
}
