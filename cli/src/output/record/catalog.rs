//! The output for an image of the catalogue.

use holm_api::catalog::CatalogImage;

use super::{Record, field};
use crate::output::table;
use crate::output::text::Now;
use crate::secrets::hide_password;

impl Record for CatalogImage {
    const COLUMNS: &'static [&'static str] = &["NAME", "STORED AS", "ADDRESS"];

    name_from_field!();

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name.clone(), self.image_name.clone(), address(self, &self.path)]
    }

    fn detail(&self, _now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            field("Stored as", &self.image_name),
            field("Address", address(self, &self.path)),
            field("Checksums", address(self, &self.checksum_path)),
        ])
    }
}

fn address(image: &CatalogImage, path: &str) -> String {
    hide_password(&format!("{}/{path}", image.base_url)).to_string()
}
