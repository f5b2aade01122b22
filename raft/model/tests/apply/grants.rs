//! The comparison and the combination of rights.

use std::collections::BTreeMap;

use holm_model::access::AccessRole::{self, Reader, Support};
use holm_model::access::{Access, Grant};
use holm_model::scheduling::Operator::{self, DoesNotExist, Exists, Gt, In, Lt, NotIn};
use holm_model::scheduling::Requirement;
use holm_model::{ClusterId, State};

pub fn everywhere(role: AccessRole) -> Grant {
    Grant { role, project: None, cells: Vec::new() }
}

pub fn support(key: &str, operator: Operator, values: &[&str]) -> Grant {
    let values = values.iter().map(ToString::to_string).collect();
    Grant { cells: vec![Requirement { key: key.into(), operator, values }], ..everywhere(Support) }
}

#[test]
fn included_grant_never_reaches_another_cell() {
    let mut grants = vec![support("shop", Exists, &[]), support("shop", DoesNotExist, &[])];
    grants.extend([In, NotIn].map(|it| support("shop", it, &["2", "4"])));
    for operator in [In, NotIn, Gt, Lt] {
        grants.extend(
            [("shop", "2"), ("shop", "4"), ("floor", "2")].map(|(key, it)| support(key, operator, &[it])),
        );
    }
    let mut labels = vec![BTreeMap::new()];
    labels.extend(
        ["1", "2", "3", "4", "5", "x"].map(|it| BTreeMap::from([("shop".to_owned(), it.to_owned())])),
    );
    for wide in &grants {
        assert!(wide.includes(wide) && everywhere(Support).includes(wide));
        assert!(!wide.includes(&everywhere(Reader)) && !everywhere(Reader).includes(wide));
        for narrow in grants.iter().filter(|it| wide.includes(it)) {
            let escapes = labels.iter().any(|it| narrow.cells[0].holds(it) && !wide.cells[0].holds(it));
            assert!(!escapes, "{wide:?} includes {narrow:?}");
        }
    }
    assert!(support("shop", In, &["2", "4"]).includes(&support("shop", In, &["4"])));
}

#[test]
fn groups_combine_without_adding_rights() {
    let combined = |first: Grant, second: Grant| {
        let groups = [("a".to_owned(), first), ("b".to_owned(), second)].into_iter().collect();
        Access { groups, ..Access::default() }.grant_of(&["a".to_owned(), "b".to_owned()].into()).unwrap()
    };
    let shop = |name| support("shop", In, &[name]);
    assert_eq!(combined(everywhere(Reader), shop("a")), shop("a"));
    assert_eq!(combined(shop("a"), everywhere(Support)), everywhere(Support));
    assert_eq!(combined(shop("a"), shop("b")), support("shop", In, &["a", "b"]));
    assert_eq!(combined(shop("a"), support("region", In, &["b"])), shop("a"));
    assert_eq!(combined(shop("a"), Grant { project: Some("till".into()), ..shop("b") }), shop("a"));
}

#[test]
fn unknown_cell_is_outside_every_limit() {
    let (state, cell) = (State::default(), ClusterId::default());
    assert!(everywhere(Reader).covers(&state, cell));
    assert!(!support("shop", NotIn, &["a"]).covers(&state, cell));
    assert!(!state.cell_knows_people(cell));
}
