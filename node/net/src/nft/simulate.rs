//! Follows a sample packet through the rules of another program. Pure.
//!
//! A condition that cannot be evaluated is decided in favour of the packet, so that Holm reports only firewalls that
//! certainly block it.

mod packet;
mod xtables;

pub use self::packet::Packet;
use super::attributes::{find, find_number};
use super::foreign::{Element, Entry, Expression, ForeignTable};
use super::socket::text;

/// The kernel's limit for nested jumps.
const DEPTH_MAX: u8 = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict<'a> {
    Accept,
    Drop,
    Return,
    Jump(&'a str),
    Goto(&'a str),
}

/// The effect of one expression on its rule.
enum Effect<'a> {
    /// Whether the rule continues; none if that is not known.
    Matches(Option<bool>),
    Decides(Verdict<'a>),
}

/// The chain of `table` that drops the packet, if there is one.
pub fn blocking_chain<'a>(table: &'a ForeignTable, packet: &Packet) -> Option<&'a Entry> {
    let other_family = if packet.from.is_ipv4() { "ip6" } else { "ip" };
    let mut entries =
        table.entries.iter().filter(|entry| entry.point == packet.point && table.family != other_family);
    entries.find(|entry| !accepts(table, &entry.chain, packet, 0).unwrap_or(!entry.drops))
}

/// Whether the chain accepts the packet; none if it returns without a decision.
fn accepts(table: &ForeignTable, chain: &str, packet: &Packet, depth: u8) -> Option<bool> {
    let rules = table.chains.get(chain).filter(|_| depth < DEPTH_MAX)?;
    for (verdict, is_certain) in rules.iter().filter_map(|rule| verdict(table, rule, packet)) {
        let decision = match verdict {
            Verdict::Accept => Some(true),
            Verdict::Drop => Some(false),
            Verdict::Return => return None,
            Verdict::Goto(next) if is_certain => return accepts(table, next, packet, depth + 1),
            Verdict::Jump(next) | Verdict::Goto(next) => accepts(table, next, packet, depth + 1),
        };
        if decision.is_some_and(|is_accepted| is_accepted || is_certain) {
            return decision;
        }
    }
    None
}

/// The verdict of a rule that may match the packet, and whether it certainly does.
fn verdict<'a>(
    table: &'a ForeignTable,
    rule: &'a [Expression],
    packet: &Packet,
) -> Option<(Verdict<'a>, bool)> {
    let (mut registers, mut is_certain) = (Registers::default(), true);
    for expression in rule {
        match effect(table, expression, packet, &mut registers) {
            Effect::Matches(Some(true)) => {}
            Effect::Matches(Some(false)) => return None,
            Effect::Matches(None) => is_certain = false,
            Effect::Decides(verdict) => return Some((verdict, is_certain)),
        }
    }
    None
}

fn effect<'a>(
    table: &'a ForeignTable,
    expression: &'a Expression,
    packet: &Packet,
    registers: &mut Registers,
) -> Effect<'a> {
    let data = expression.data.as_slice();
    let number = |kind| find_number(data, kind).unwrap_or_default();
    let value = |kind| find(data, kind).and_then(|value| find(value, 1)).unwrap_or_default();
    match expression.name.as_str() {
        "meta" => registers.store(number(1), packet.meta(number(2))),
        "ct" => registers.store(number(1), packet.connection(number(2))),
        "payload" => registers.store(number(1), packet.payload(number(2), number(3), number(4))),
        "bitwise" => {
            let (mask, xor) = (value(4), value(5));
            let loaded = registers.load(number(1), mask.len()).filter(|_| !mask.is_empty());
            let masked =
                |bytes: Vec<u8>| bytes.iter().zip(mask).zip(xor).map(|((b, m), x)| (b & m) ^ x).collect();
            registers.store(number(2), loaded.map(masked));
        }
        "cmp" => {
            let order =
                registers.load(number(1), value(3).len()).map(|loaded| loaded.as_slice().cmp(value(3)));
            return Effect::Matches(order.and_then(|order| {
                let by_operator = [
                    order.is_eq(),
                    order.is_ne(),
                    order.is_lt(),
                    order.is_le(),
                    order.is_gt(),
                    order.is_ge(),
                ];
                by_operator.get(number(2) as usize).copied()
            }));
        }
        "range" => {
            let loaded = registers.load(number(1), value(3).len());
            let is_inside = loaded.map(|loaded| (value(3)..=value(4)).contains(&loaded.as_slice()));
            return Effect::Matches(is_inside.map(|is_inside| is_inside == (number(2) == 0)));
        }
        "lookup" => return lookup(table, data, registers),
        "immediate" => match find(data, 2).and_then(read_verdict) {
            Some(verdict) => return Effect::Decides(verdict),
            None => registers.store(number(1), Some(value(2).to_vec())),
        },
        "reject" => return Effect::Decides(Verdict::Drop),
        "target" if find(data, 1).map(text) == Some("REJECT") => return Effect::Decides(Verdict::Drop),
        "match" => {
            let (name, settings) = (find(data, 1).map(text), find(data, 3));
            return Effect::Matches(xtables::matches(
                name.unwrap_or_default(),
                settings.unwrap_or_default(),
                packet,
            ));
        }
        "counter" | "log" | "target" => {}
        _ => {
            *registers = Registers::default();
            return Effect::Matches(None);
        }
    }
    Effect::Matches(Some(true))
}

fn lookup<'a>(table: &'a ForeignTable, data: &[u8], registers: &mut Registers) -> Effect<'a> {
    const INVERTED: u32 = 1;
    let set = find(data, 1).and_then(|name| table.sets.get(text(name)));
    let found = set.and_then(|set| element(set, registers, find_number(data, 2)?));
    match (find_number(data, 3), found) {
        // Register 0 receives a verdict.
        (Some(0), None) => Effect::Decides(Verdict::Accept),
        (Some(0), Some(element)) => {
            let verdict = element.and_then(|element| read_verdict(find(element, 2)?));
            verdict.map_or(Effect::Matches(Some(false)), Effect::Decides)
        }
        (Some(register), _) => {
            registers.store(register, None);
            Effect::Matches(None)
        }
        (None, found) => {
            let is_inverted = find_number(data, 5).is_some_and(|flags| flags & INVERTED != 0);
            Effect::Matches(found.map(|element| element.is_some() != is_inverted))
        }
    }
}

/// The element that the register's value selects, if any. The outer option is none if that is not known.
fn element<'a>(set: &'a [Element], registers: &Registers, register: u32) -> Option<Option<&'a Element>> {
    const ENDS_INTERVAL: u32 = 1;
    const KEY_END: u16 = 10;
    let key = |element: &'a Element| find(element, 1).and_then(|key| find(key, 1)).unwrap_or_default();
    let is_end = |element: &Element| find_number(element, 3).is_some_and(|flags| flags & ENDS_INTERVAL != 0);
    if set.iter().any(|element| find(element, KEY_END).is_some() || key(element).is_empty()) {
        return None;
    }
    let value = registers.load(register, key(set.first()?).len())?;
    if !set.iter().any(is_end) {
        return Some(set.iter().find(|element| key(element) == value));
    }
    let below = set.iter().filter(|element| key(element) <= value.as_slice());
    Some(below.max_by_key(|element| (key(element), !is_end(element))).filter(|element| !is_end(element)))
}

fn read_verdict(data: &[u8]) -> Option<Verdict<'_>> {
    let verdict = find(data, 2)?;
    let chain = || find(verdict, 2).map(text);
    match find_number(verdict, 1)?.cast_signed() {
        0 => Some(Verdict::Drop),
        1 => Some(Verdict::Accept),
        -3 => chain().map(Verdict::Jump),
        -4 => chain().map(Verdict::Goto),
        -5 => Some(Verdict::Return),
        _ => None,
    }
}

/// The bytes of the registers of a rule, where they are known.
struct Registers([Option<u8>; 64]);

impl Default for Registers {
    fn default() -> Self {
        Self([None; 64])
    }
}

impl Registers {
    /// Registers 1 to 4 have 16 bytes each. Registers from 8 on name the same bytes in groups of four.
    fn offset(register: u32) -> usize {
        let register = register as usize;
        if register < 8 { register.saturating_sub(1) * 16 } else { (register - 8) * 4 }
    }

    fn store(&mut self, register: u32, value: Option<Vec<u8>>) {
        let bytes = self.0.iter_mut().skip(Self::offset(register));
        match value {
            Some(mut value) => {
                value.resize(value.len().next_multiple_of(4), 0);
                bytes.zip(value).for_each(|(byte, value)| *byte = Some(value));
            }
            None => bytes.take(16).for_each(|byte| *byte = None),
        }
    }

    fn load(&self, register: u32, length: usize) -> Option<Vec<u8>> {
        self.0.get(Self::offset(register)..)?.get(..length)?.iter().copied().collect()
    }
}
