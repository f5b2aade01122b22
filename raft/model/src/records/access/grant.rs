//! A role with its limits, and the comparison of two of them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::AccessRole;
use crate::records::scheduling::{Operator, Requirement};

/// The rights of a token, a group or a caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: AccessRole,
    /// None for all projects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// A cell's labels must meet all of these. Only a grant without any also applies to the top itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<Requirement>,
}

impl Grant {
    /// Whether this grant allows everything that `other` allows, whatever labels the cells get later.
    pub fn includes(&self, other: &Self) -> bool {
        self.role >= other.role
            && (self.project.is_none() || self.project == other.project)
            && self.cells.iter().all(|wide| other.cells.iter().any(|narrow| implies(narrow, wide)))
    }

    /// The grant that allows exactly what either of the two allows, if one grant can express that.
    pub(super) fn union(&self, other: &Self) -> Option<Self> {
        if self.includes(other) {
            return Some(self.clone());
        }
        if other.includes(self) {
            return Some(other.clone());
        }
        if self.role != other.role || self.project != other.project {
            return None;
        }
        let (mut cells, own): (Vec<_>, Vec<_>) =
            self.cells.iter().cloned().partition(|it| other.cells.contains(it));
        let theirs: Vec<_> = other.cells.iter().filter(|it| !cells.contains(it)).collect();
        let ([own], [theirs]) = (own.as_slice(), theirs.as_slice()) else { return None };
        if own.key != theirs.key || own.operator != Operator::In || theirs.operator != Operator::In {
            return None;
        }
        let mut either = own.clone();
        either.values.extend(theirs.values.iter().filter(|it| !own.values.contains(it)).cloned());
        cells.push(either);
        Some(Self { cells, ..self.clone() })
    }
}

/// Whether all labels that meet `narrow` also meet `wide`. False in case of doubt.
fn implies(narrow: &Requirement, wide: &Requirement) -> bool {
    if narrow.key != wide.key {
        return false;
    }
    let accepts = |value: &String| wide.holds(&BTreeMap::from([(wide.key.clone(), value.clone())]));
    match (narrow.operator, wide.operator) {
        (Operator::In, _) | (Operator::Gt, Operator::Gt) | (Operator::Lt, Operator::Lt) => {
            narrow == wide || narrow.values.iter().all(accepts)
        }
        (Operator::NotIn, Operator::NotIn) => wide.values.iter().all(|it| narrow.values.contains(it)),
        (Operator::DoesNotExist, Operator::DoesNotExist | Operator::NotIn)
        | (Operator::Exists | Operator::Gt | Operator::Lt, Operator::Exists) => true,
        _ => false,
    }
}
