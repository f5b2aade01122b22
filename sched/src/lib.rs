//! Decides where a VM goes, and says why it does not go elsewhere: filters, weighers, batch selection,
//! explanations, what-if and the leader's controllers. All pure: state and facts in, commands out, the same
//! answer everywhere.
//!
//! Imports run one way: `questions` and `controllers` use `decide`, and `decide` uses `rules`.

pub mod controllers;
pub mod decide;
pub mod questions;
pub mod rules;

pub use controllers::controller::{self, Controller, Facts, IdleDecision};
pub use decide::n_plus_one::{CheckedState, NPlusOne, NPlusOneChecker, n_plus_one, n_plus_one_by_placing};
pub use decide::replay::{decide_again, replay};
pub use decide::select::Batch;
pub use decide::shape::ChosenHost;
pub use decide::{
    admissible_prefix, admission, cells, migrating_drain, migration, n_plus_one, preempt, queue, reasons,
};
pub use questions::advice::{Advice, advise};
pub use questions::explain::{Explanation, at_its_turn, explain};
pub use questions::forecast::{Forecast, forecast, n_plus_one_when_settled};
pub use questions::rebalance::rebalance;
pub use questions::what_if::{WhatIf, what_if};
pub use questions::{cell_summary, explain, ignored, ignored_rule, rebalance, what_if};
pub use rules::filter::Filter;
pub use rules::host::Host;
pub use rules::policy::Policy;
pub use rules::request::Request;
pub use rules::weigher::Weigher;
pub use rules::{candidates, extra_specs, filters, queue_order, request, weighers};
