# Applies the settings that `holm cell stick` has written. They are data, and never pass through a shell's parser.

setting() {
    jq --raw-output --compact-output "$1 // empty" /run/settings.json
}

# read_settings PARTITION: fails if they are damaged.
read_settings() {
    [ "$(head -c 16 "$1")" = 'HOLM-SETTINGS 1' ] || return 1
    tail -c +17 "$1" | tr -d '\0' >/run/settings.json
    jq --exit-status 'type == "object" and (.top // {} | type == "object")
        and ((.release_keys // []) + (.ssh_keys // []) | all(test("[[:cntrl:]]") | not))
        and (.proxy // "" | test("[[:cntrl:] \"\\\\]") | not)' /run/settings.json >/dev/null
}

# save_setting FILTER MODE FILE: an absent setting creates no file.
save_setting() {
    local text
    text=$(setting "$1")
    [ -z "$text" ] || install -D -m "$2" /dev/stdin "$3" <<<"$text"
}

# apply_settings ROOT
apply_settings() {
    save_setting .top 600 "$1/var/lib/holm/spare-top.json"
    save_setting '.release_keys[]?' 644 "$1/etc/holm/release-keys/fleet.pub"
    save_setting '(.proxy | values | "\("http", "https")_proxy=\"\(.)\"", "no_proxy=localhost,127.0.0.0/8,::1")' 600 "$1/etc/holm/proxy"
    save_setting '(.proxy | values | sub("^socks5:"; "socks5h:") | "Acquire::\("http", "https")::Proxy \"\(.)\";")' \
        600 "$1/etc/apt/apt.conf.d/90holm-proxy"
    save_setting '.ssh_keys[]?' 600 "$1/root/.ssh/authorized_keys"
    if [ -e "$1/root/.ssh/authorized_keys" ]; then
        chroot "$1" ssh-keygen -q -t ed25519 -N '' -C '' -f /etc/ssh/ssh_host_ed25519_key
        ln -s /usr/lib/systemd/system/ssh.service "$1/etc/systemd/system/multi-user.target.wants/"
    fi
}
