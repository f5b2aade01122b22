//! The output for the switch of the OpenStack API.

use holm_api::OpenStackStatus;

use super::{Record, field};
use crate::output::table;
use crate::output::text::Now;

impl Record for OpenStackStatus {
    const COLUMNS: &'static [&'static str] = &["OPENSTACK API"];

    fn name(&self) -> String {
        if self.enabled { "on" } else { "off" }.to_owned()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name()]
    }

    fn detail(&self, _: Now) -> String {
        table::fields(&[field("OpenStack API", self.name())])
    }
}
