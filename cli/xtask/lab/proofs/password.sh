#!/bin/bash
# A console password logs in to the Debian guest, which also runs its user data and Holm's boot hook.
# The password itself is stored nowhere on the host.
source /lab/proof.sh

vm=web
password='correct "horse": 7'

explain() {
    holm vm log web | tee /lab/out/console.log | tail -n 30 || true
}

# Types one line at the console.
enter() {
    local folder
    folder=/var/lib/holm/vms/$(holm vm show $vm -o json | jq -r .id)
    printf '%s\r' "$1" | socat -t 1 - "UNIX-CONNECT:$(jq -r .console_socket "$folder/shim.json"),shut-none" >/dev/null
}

start_node
run holm image import /images/debian.qcow2 --name debian
printf '#cloud-config\nwrite_files: [{path: /etc/mark, content: own}]\n' >/root/user-data
holm vm create web --image debian --memory 1G --user-data /root/user-data --password-file - <<<"$password"

until_so 1200 "cloud-init has finished" has_printed web 'Cloud-init .* finished'
until_so 300 "the guest asks for a login" has_printed web 'login: '
enter debian
until_so 120 "the guest asks for the password" has_printed web 'Password: '
enter "$password"
until_so 120 "the guest shows a prompt" has_printed web 'debian@web'
# shellcheck disable=SC2016 # The guest expands these commands.
enter 'echo "$(whoami) has $(cat /etc/mark) and $(sudo ls /var/lib/cloud/instance/boothooks | wc -l) hook"'
until_so 120 "the user data and the boot hook have run too" has_printed web 'debian has own and 1 hook'
same "files that contain the password" "$(grep -rlF --exclude-dir=images --exclude='*.raw' -D skip "$password" /var/lib/holm /lab/out | wc -l)" 0
no_differences
