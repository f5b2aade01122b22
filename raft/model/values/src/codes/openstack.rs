//! The OpenStack API, and the records that exist for its clients.

codes! {
    flavor_with_vms(flavor, vm);
    credential_exceeds_owner();
    time_has_passed();
    too_many_credentials(max);
    credential_of(label, owner);
    owner_deleted();
    image_has_file(image);
    image_protected(image);
    property_needs_number(key, value);
    property_needs_boolean(key, value);
    without_subnet();
    nothing_to_confirm(vm);
    invalid_metadata_key(key);
}
