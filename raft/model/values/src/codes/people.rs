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
    person_not_added(name);
    person_name_reserved(name);
    tokens_without_owner(name, tokens);
    credential_has_owner(name);
    token_of_top(name, top);
    problem_sign_ins_failing(node, cause);
    problem_audit_export(node, cause);
}
