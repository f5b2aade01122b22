//! Derived names: the host name that a guest gets from its VM's name, and a proposal in place of a refused name.
//! Neither is replicated, so both may change from release to release.

use crate::records::project::DEFAULT;
use crate::records::vm::Vm;
pub use crate::state::cells::split_cell;
pub use crate::state::host_names::host_name;
use crate::state::replicated::State;
use crate::values::limits;

/// The name of a VM that commands accept without `--project`: `PROJECT/NAME` outside the project `default`.
pub fn qualified_name(project: &str, name: &str) -> String {
    if project == DEFAULT { name.to_owned() } else { format!("{project}/{name}") }
}

/// `NAME@CELL`, or only the name for a VM that is in no cell.
pub fn with_cell(name: &str, cell: Option<&str>) -> String {
    cell.map_or_else(|| name.to_owned(), |cell| format!("{name}@{cell}"))
}

/// A warning about the host name that the guest of `vm` gets: it differs from the VM's name, or another VM's guest has
/// it too.
pub fn odd_host_name(state: &State, vm: &Vm) -> Option<String> {
    let host = host_name(&vm.name);
    let twin = state.vms_with_host_name(&vm.project, &host).find(|other| other.id != vm.id);
    match (twin, host.eq_ignore_ascii_case(&vm.name)) {
        (Some(twin), _) => Some(format!(
            "the guest of VM `{}` gets the host name `{host}`, the same as the guest of VM `{}`",
            vm.name, twin.name
        )),
        (None, false) => {
            Some(format!("`{}` cannot be a host name: the guest gets the host name `{host}`", vm.name))
        }
        (None, true) => None,
    }
}

/// The nearest allowed name to `refused`: `Kasse-2` for `Kasse 2`, `buero` for `büro`.
pub fn proposal(refused: &str) -> Option<String> {
    let mut name = String::new();
    for c in refused.trim().chars() {
        match c {
            c if c.is_ascii_alphanumeric() || matches!(c, '_' | '.') => name.push(c),
            c => match latin(c) {
                Some(letters) => name += &letters,
                None if name.ends_with('-') => {}
                None => name.push('-'),
            },
        }
    }
    let name = name.trim_start_matches(|c: char| !c.is_ascii_alphanumeric());
    let cut = name.get(..name.len().min(limits::NAME_MAX))?.trim_end_matches('-');
    let accepted = |name: &String| limits::name("name", name).is_ok();
    // Numbers and ids are allowed as names only with a prefix.
    [cut.to_owned(), format!("name-{cut}")].into_iter().find(|name| !cut.is_empty() && accepted(name))
}

/// The usual spelling of a Latin letter without its marks.
fn latin(c: char) -> Option<String> {
    let lower = c.to_lowercase().next()?;
    let letters = match lower {
        'ä' | 'æ' => "ae",
        'ö' | 'œ' | 'ø' => "oe",
        'ü' => "ue",
        'ß' => "ss",
        'à' | 'á' | 'â' | 'ã' | 'å' | 'ą' | 'ă' => "a",
        'ç' | 'ć' | 'č' => "c",
        'ď' | 'đ' => "d",
        'è' | 'é' | 'ê' | 'ë' | 'ę' | 'ě' => "e",
        'ğ' => "g",
        'ì' | 'í' | 'î' | 'ï' | 'ı' => "i",
        'ł' => "l",
        'ñ' | 'ń' | 'ň' => "n",
        'ò' | 'ó' | 'ô' | 'õ' | 'ő' => "o",
        'ř' => "r",
        'ś' | 'š' | 'ş' | 'ș' => "s",
        'ť' | 'ț' => "t",
        'ù' | 'ú' | 'û' | 'ů' | 'ű' => "u",
        'ý' | 'ÿ' => "y",
        'ź' | 'ż' | 'ž' => "z",
        _ => return None,
    };
    Some(if lower == c { letters.to_owned() } else { letters[..1].to_uppercase() + &letters[1..] })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_name_comes_with_an_allowed_one() {
        let cases = [
            ("Kasse 2", Some("Kasse-2")),
            ("büro", Some("buero")),
            ("Übung 1.a", Some("Uebung-1.a")),
            ("  a -- b!", Some("a-b")),
            ("-x", Some("x")),
            ("42", Some("name-42")),
            ("касса", None),
            ("", None),
        ];
        for (refused, proposed) in cases {
            assert_eq!(proposal(refused).as_deref(), proposed, "{refused}");
        }
        assert_eq!(proposal(&"x".repeat(70)).map(|name| name.len()), Some(63));
    }
}
