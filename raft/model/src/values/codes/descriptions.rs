//! Codes about the settings that a new VM takes from the description of another.

codes! {
    setting_left_out(setting, cause);
}
