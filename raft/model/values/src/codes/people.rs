//! Codes about people and their rights.

codes! {
    name_not_email();
    cell_limit_in_cell(top);
    sso_changed();
    sign_in_repeated();
    person_removed(name);
    person_unmapped();
    person_unknown(name);
    group_not_mapped(group);
    too_many_mapped_groups(max);
    too_many_sign_ins(max);
    too_many_people(max);
    owner_lost_rights();
    top_tokens_kept(cell);
    user_mapped_group(name);
}
