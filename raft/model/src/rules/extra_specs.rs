//! Checks the extra specs of flavors. A key that no part of Holm reads, in Nova's namespaces or others, is refused
//! instead of silently ignored, and so is a value that cannot be read. Keys without a scope are an operator's own, for
//! the metadata of aggregates and the facts of nodes.

use crate::records::device_request::{CPU_POLICY, NUMA_NODES, PCI_ALIAS};
use crate::rules::feasible::RESOURCES;
use crate::values::codes;
use crate::values::decimal::Decimal;
use crate::values::limits;
use crate::values::message::Message;
use crate::values::reply::Reason;

/// Scopes in which every key is read.
pub const CAPABILITIES: &str = "capabilities:";
pub const AGGREGATES: &str = "aggregate_instance_extra_specs:";
pub const TRAIT: &str = "trait:";
const SCOPES: [&str; 4] = [RESOURCES, TRAIT, CAPABILITIES, AGGREGATES];
/// Keys that are read although other keys of their scope are not.
const KEYS: [&str; 3] = [CPU_POLICY, NUMA_NODES, PCI_ALIAS];
/// Operators whose operand is a number, and those whose operand is text.
const NUMERIC: [&str; 5] = ["=", "==", "!=", ">=", "<="];
const TEXT: [&str; 8] = ["s==", "s!=", "s<", "s<=", "s>", "s>=", "<in>", "<all-in>"];
const OR: &str = "<or>";

/// Whether the key has no scope, and so is an operator's own.
pub fn is_free(key: &str) -> bool {
    !key.contains(':')
}

/// Whether any part of Holm reads the key.
pub fn is_read(key: &str) -> bool {
    let of_a_scope = |scope: &&str| key.strip_prefix(*scope).is_some_and(|rest| !rest.is_empty());
    is_free(key) || KEYS.contains(&key) || SCOPES.iter().any(of_a_scope)
}

/// The refusal of an extra spec that has this `problem`.
pub(crate) fn invalid(key: &str, value: &str, problem: &Message) -> Reason {
    let message = codes::invalid_extra_spec(&key, &value, problem);
    Reason::Invalid { field: "extra_specs".to_owned(), message }
}

/// Checks that Holm reads the key and understands its value.
///
/// # Errors
/// [`Reason::Invalid`] naming the key, its value and what to write.
pub fn check(key: &str, value: &str) -> Result<(), Reason> {
    let wrong = |problem| Err(invalid(key, value, &problem));
    if !is_read(key) {
        return wrong(codes::unused_extra_spec(
            &SCOPES.map(|scope| format!("{scope}NAME")).as_slice(),
            &KEYS.as_slice(),
        ));
    }
    if let Some(name) = key.strip_prefix(TRAIT) {
        return limits::trait_name("extra_specs", name);
    }
    let is_compared = is_free(key) || key.starts_with(CAPABILITIES) || key.starts_with(AGGREGATES);
    match is_compared.then(|| misread(value)).flatten() {
        Some(message) => wrong(message),
        None => Ok(()),
    }
}

/// Why the filters would read `requirement` otherwise than it looks, if they would.
fn misread(requirement: &str) -> Option<Message> {
    let mut words = requirement.split_whitespace();
    let operator = words.next()?;
    let operand = words.next();
    if NUMERIC.contains(&operator) {
        let number = operand.and_then(Decimal::parse);
        return number.is_none().then(|| codes::operator_needs_number(&operator));
    }
    if TEXT.contains(&operator) {
        return operand.is_none().then(|| codes::operator_needs_word(&operator));
    }
    if operator == OR {
        // Every second word must be an alternative.
        let mut words = requirement.split_whitespace();
        let mut is_pair = || match (words.next(), words.next()) {
            (Some(OR), Some(_)) => Some(true),
            (None, _) => None,
            _ => Some(false),
        };
        let all = std::iter::from_fn(&mut is_pair).all(|is_pair| is_pair);
        return (!all).then(codes::invalid_alternatives);
    }
    let signs = operator.strip_prefix('s').unwrap_or(operator);
    let looks_like_one = signs.starts_with(['<', '>', '=']) || signs.starts_with("!=");
    looks_like_one.then(|| codes::unknown_operator(&operator, &NUMERIC.join(" "), &TEXT.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(key: &str, value: &str) -> Option<String> {
        check(key, value).err().map(|reason| format!("{reason:?}"))
    }

    #[test]
    fn extra_specs_that_nothing_reads_are_refused() {
        for key in [
            "hw:mem_page_size",
            "hw:cpu_thread_policy",
            "os:secure_boot",
            "quota:cpu_shares",
            "bogus:x",
            ":",
            ":x",
            "capabilities:",
            "resources:",
            "trait:",
            "pci_passthrough:other",
            "aggregate_instance_extra_specs:",
        ] {
            let why = refusal(key, "1").unwrap_or_default();
            assert!(why.contains(key) && why.contains("unused_extra_spec"), "{key}: {why}");
        }
        for key in ["ssd", "required1", "hw:cpu_policy", "hw:numa_nodes", "capabilities:cpu_info:cores"] {
            assert_eq!(refusal(key, "1"), None, "{key}");
        }
    }

    #[test]
    fn only_names_of_traits_are_accepted_as_traits() {
        for key in ["trait:custom_quiet", "trait:FOO", "trait:CUSTOM_", "trait:CUSTOM_a"] {
            assert!(refusal(key, "required").is_some_and(|why| why.contains("invalid_trait")), "{key}");
        }
        for key in ["trait:CUSTOM_QUIET", "trait:HW_CPU_X86_AVX2", "trait:STORAGE_DISK_SSD"] {
            assert_eq!(refusal(key, "required"), None, "{key}");
        }
    }

    #[test]
    fn malformed_requirements_are_refused() {
        for value in [
            "< 2", "> 0", "=> 2", "<> 2", "<2", ">=2", "s= a", "<any> a", "=", ">= two", "s==", "<in>",
            "<or> a b", "<or>", "!=2",
        ] {
            for key in ["capabilities:numa_nodes", "aggregate_instance_extra_specs:numa", "numa"] {
                assert!(refusal(key, value).is_some(), "{key}={value}");
            }
        }
        for value in [
            "",
            "1",
            "true",
            "= 2",
            "<= 2.5",
            "s== a",
            "<in> a",
            "<all-in> a b",
            "<or> a <or> b",
            "some=thing",
            "!",
            "s",
            "ssd",
        ] {
            assert_eq!(refusal("capabilities:numa_nodes", value), None, "{value}");
        }
    }

    #[test]
    fn an_unknown_operator_is_refused_with_the_known_ones() {
        let why = refusal("capabilities:numa_nodes", "< 2").unwrap_or_default();
        assert!(why.contains("unknown_operator") && why.contains("<="), "{why}");
    }
}
