//! Demands of a VM on its host, and taints that keep VMs off a node, in the words of Kubernetes and Nova. Each also has
//! a short form in text (`disk in (nvme,ssd)`, `gpu=yes:NoSchedule`), read here and nowhere else.

use std::fmt;
use std::str::FromStr;

pub use holm_model::scheduling::{Effect, Operator};
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

/// A requirement for a node's labels. You can also send it in short form, such as `gpu`, `!slow`, `disk = nvme`,
/// `disk != hdd`, `disk in (nvme,ssd)`, `disk notin (hdd)`, `cores > 8` or `cores < 64`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Requirement {
    pub key: String,
    pub operator: Operator,
    /// Values to compare with. `In` and `NotIn` need at least one value, `Gt` and `Lt` need one whole number, and other
    /// operators need none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub values: Vec<String>,
}

/// A [`Requirement`] in either of its two forms.
#[derive(ToSchema)]
#[schema(as = NodeSelectorTerm)]
#[serde(untagged)]
#[allow(dead_code)] // Only its description is used; `Requirement` reads both forms.
pub enum Term {
    Text(String),
    Requirement(Requirement),
}

/// Keeps VMs off a node unless they tolerate it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Taint {
    pub key: String,
    #[serde(default)]
    pub value: String,
    pub effect: Effect,
}

/// A taint that a VM tolerates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Toleration {
    /// Key of the taint. To tolerate all keys, omit both `key` and `value`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Value of the taint. Omit it to tolerate all values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Effect of the taint. Omit it to tolerate all effects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<Effect>,
}

/// A VM's requirements for its node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Scheduling {
    pub availability_zone: Option<String>,
    pub node_selector: Vec<Requirement>,
    pub tolerations: Vec<Toleration>,
    /// Name of the VM's server group.
    pub group: Option<String>,
    /// Names of VMs that must not be on the same node.
    pub different_host: Vec<String>,
    /// Names of VMs, at least one of which must be on the same node.
    pub same_host: Vec<String>,
    /// Network that must contain the node's API address.
    pub near: Option<String>,
    /// VMs with a higher priority are placed first.
    pub priority: i32,
    /// Whether the VM may be evicted, and lose its disks, for a VM of higher priority.
    #[serde(default)]
    pub preemptible: bool,
}

impl<'de> Deserialize<'de> for Requirement {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct EitherFormVisitor;
        impl<'de> Visitor<'de> for EitherFormVisitor {
            type Value = Requirement;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "an object with `key`, `operator` and `values`, or text such as `disk in (nvme,ssd)`",
                )
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Requirement, E> {
                text.parse().map_err(E::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Requirement, A::Error> {
                let LongForm { key, operator, values } =
                    LongForm::deserialize(MapAccessDeserializer::new(map))?;
                Ok(Requirement { key, operator, values })
            }
        }
        deserializer.deserialize_any(EitherFormVisitor)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LongForm {
    key: String,
    operator: Operator,
    #[serde(default)]
    values: Vec<String>,
}

/// The error for a short form that cannot be parsed. Its message lists the accepted forms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShortFormError {
    text: String,
    message: String,
}

impl fmt::Display for ShortFormError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` {}", self.text, self.message)
    }
}

impl std::error::Error for ShortFormError {}

pub(crate) fn unreadable(text: &str, message: &str) -> ShortFormError {
    ShortFormError { text: text.to_owned(), message: message.to_owned() }
}

const SELECTORS: &str = "is not a valid selector. Use a form such as `gpu`, `!slow`, `disk = nvme`, `disk != hdd`, \
     `disk in (nvme,ssd)`, `disk notin (hdd)`, `cores > 8` or `cores < 64`";

/// Splits `text` into its leading key and the rest.
fn leading_key(text: &str) -> (&str, &str) {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '/' | ':');
    let end = text.find(|c| !allowed(c)).unwrap_or(text.len());
    (&text[..end], text[end..].trim_start())
}

impl Requirement {
    /// Whether `labels` meet the requirement.
    pub fn holds(&self, labels: &std::collections::BTreeMap<String, String>) -> bool {
        let Self { key, operator, values } = self.clone();
        holm_model::scheduling::Requirement { key, operator, values: values.into_iter().collect() }
            .holds(labels)
    }
}

impl FromStr for Requirement {
    type Err = ShortFormError;

    fn from_str(text: &str) -> Result<Self, ShortFormError> {
        let wrong = || unreadable(text, SELECTORS);
        let whole = text.trim();
        let (negated, whole) = match whole.strip_prefix('!') {
            Some(rest) => (true, rest.trim_start()),
            None => (false, whole),
        };
        let (key, rest) = leading_key(whole);
        if key.is_empty() || (negated && !rest.is_empty()) {
            return Err(wrong());
        }
        let one = |operator, value: &str| {
            let value = value.trim();
            let plain = !value.is_empty() && !value.contains(['=', '<', '>', '!', '(', ')', ',']);
            plain.then(|| (operator, vec![value.to_owned()])).ok_or_else(wrong)
        };
        let (operator, values) = if rest.is_empty() {
            (if negated { Operator::DoesNotExist } else { Operator::Exists }, Vec::new())
        } else if let Some(value) = rest.strip_prefix("!=") {
            one(Operator::NotIn, value)?
        } else if let Some(value) = rest.strip_prefix("==").or_else(|| rest.strip_prefix('=')) {
            one(Operator::In, value)?
        } else if let Some(value) = rest.strip_prefix('>') {
            one(Operator::Gt, value)?
        } else if let Some(value) = rest.strip_prefix('<') {
            one(Operator::Lt, value)?
        } else if let Some(values) = rest.strip_prefix("notin") {
            (Operator::NotIn, list(values).ok_or_else(wrong)?)
        } else if let Some(values) = rest.strip_prefix("in") {
            (Operator::In, list(values).ok_or_else(wrong)?)
        } else {
            return Err(wrong());
        };
        Ok(Self { key: key.to_owned(), operator, values })
    }
}

/// Reads the values of `(a, b)`.
fn list(text: &str) -> Option<Vec<String>> {
    let values = text.trim().strip_prefix('(')?.strip_suffix(')')?;
    let values: Vec<_> = values.split(',').map(|value| value.trim().to_owned()).collect();
    values.iter().all(|value| !value.is_empty() && !value.contains(['(', ')'])).then_some(values)
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, operator, values } = self;
        let values = values.join(",");
        match operator {
            Operator::In => write!(f, "{key} in ({values})"),
            Operator::NotIn => write!(f, "{key} notin ({values})"),
            Operator::Exists => write!(f, "{key}"),
            Operator::DoesNotExist => write!(f, "!{key}"),
            Operator::Gt => write!(f, "{key} > {values}"),
            Operator::Lt => write!(f, "{key} < {values}"),
        }
    }
}

/// Splits `key=value:effect`; a part that is not written is none.
fn parts(text: &str) -> Option<(&str, Option<&str>, Option<Effect>)> {
    let (rest, effect) = match text.rsplit_once(':') {
        Some((rest, last)) => (rest, Some(Effect::named(last)?)),
        None => (text, None),
    };
    Some(match rest.split_once('=') {
        Some((key, value)) => (key, Some(value), effect),
        None => (rest, None, effect),
    })
}

impl FromStr for Taint {
    type Err = ShortFormError;

    fn from_str(text: &str) -> Result<Self, ShortFormError> {
        match parts(text) {
            Some((key, value, Some(effect))) if !key.is_empty() => {
                Ok(Self { key: key.to_owned(), value: value.unwrap_or_default().to_owned(), effect })
            }
            _ => Err(unreadable(
                text,
                "is not a valid taint. Use KEY=VALUE:EFFECT or KEY:EFFECT, where EFFECT is `NoSchedule` or \
                 `PreferNoSchedule`",
            )),
        }
    }
}

impl fmt::Display for Taint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gap = if self.value.is_empty() { "" } else { "=" };
        write!(f, "{}{gap}{}:{}", self.key, self.value, self.effect)
    }
}

impl FromStr for Toleration {
    type Err = ShortFormError;

    fn from_str(text: &str) -> Result<Self, ShortFormError> {
        let wrong = || {
            unreadable(
                text,
                "is not a valid toleration. Use KEY, KEY=VALUE, KEY=VALUE:EFFECT, KEY:EFFECT, :EFFECT, or \
                 `*` for every taint",
            )
        };
        let (key, value, effect) = parts(text).ok_or_else(wrong)?;
        let every = key == "*" || (key.is_empty() && effect.is_some());
        if (key.is_empty() && !every) || (every && value.is_some()) {
            return Err(wrong());
        }
        let key = (!every).then(|| key.to_owned());
        Ok(Self { key, value: value.map(str::to_owned), effect })
    }
}

impl fmt::Display for Toleration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.key.as_deref().unwrap_or("*"))?;
        self.value.iter().try_for_each(|value| write!(f, "={value}"))?;
        self.effect.iter().try_for_each(|effect| write!(f, ":{effect}"))
    }
}
