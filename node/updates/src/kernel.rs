//! The names of kernels, such as `6.12.9+deb13-cloud-amd64` and `6.8.0-45-generic`.

pub fn is_newer(kernel: &str, than: &str) -> bool {
    numbers(kernel) > numbers(than)
}

/// The newest kernel with the flavour of the `running` one. Another flavour may lack the host's drivers.
pub fn newest<'a>(kernels: impl IntoIterator<Item = &'a str>, running: &str) -> Option<&'a str> {
    kernels.into_iter().filter(|it| flavour(it).eq(flavour(running))).max_by_key(|it| numbers(it))
}

/// The kernel that a package contains.
pub(crate) fn in_package(package: &str) -> Option<&str> {
    let name =
        package.strip_prefix("linux-image-")?.trim_start_matches("unsigned-").trim_end_matches("-unsigned");
    is_numeric(name).then_some(name)
}

fn is_numeric(part: &str) -> bool {
    part.starts_with(|c: char| c.is_ascii_digit())
}

fn flavour(kernel: &str) -> impl Iterator<Item = &str> {
    kernel.split('-').filter(|part| !is_numeric(part))
}

fn numbers(kernel: &str) -> Vec<u64> {
    let parts = kernel.split('-').filter(|part| is_numeric(part));
    parts
        .flat_map(|part| part.split(|c: char| !c.is_ascii_digit()))
        .filter_map(|it| it.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_kernel_has_the_running_flavour() {
        let all = [
            "6.12.115+deb13.1-amd64",
            "6.12.115+deb13-amd64",
            "6.12.96+deb13-amd64",
            "7.0.1+deb13-cloud-amd64",
            "7.0.1-amd64.old",
        ];
        assert_eq!(newest(all, "6.1.0-9-amd64"), Some("6.12.115+deb13.1-amd64"));
        assert_eq!(
            newest(["6.8.0-100-generic", "6.8.0-45-generic"], "6.8.0-45-generic"),
            Some("6.8.0-100-generic")
        );
        assert_eq!(in_package("linux-image-amd64"), None);
        assert_eq!(in_package("linux-image-6.1.0-9-amd64-unsigned"), Some("6.1.0-9-amd64"));
    }
}
