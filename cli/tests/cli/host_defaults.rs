//! A host that cannot run VMs safely says so.

mod kvm;
mod lvm;
mod rivals;

use crate::hosts::publisher::Publisher;
use crate::hosts::site::Site;

/// A cluster with the image `guest`.
fn site(publisher: &Publisher, nodes: usize) -> Site {
    let site = Site::new(publisher, nodes);
    import_guest(publisher, &site);
    site
}

fn import_guest(publisher: &Publisher, site: &Site) {
    site.hosts[0].shell(&format!("holmd test-guest '{}'", publisher.path("guest.elf").display()));
    site.good("image import @/guest.elf --name guest");
}
