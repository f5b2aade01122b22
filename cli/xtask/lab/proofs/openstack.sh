#!/bin/bash
# A Debian guest is made through the OpenStack API alone:
# - its image comes from Glance, and it gets its key pair and its `adminPass`;
# - it sees a volume that Nova attaches, and loses it when Nova detaches it.
source /lab/proof.sh

vm=web
base=http://127.0.0.1:7460
password='a "b": c'

explain() {
    holm vm show web || true
    holm vm log web >/lab/out/console.log || true
    tail -n 15 /lab/out/holmd.log
}

# api METHOD PATH [BODY]
api() {
    curl -sS --fail-with-body -X "$1" -H "X-Auth-Token: $token" -H 'Content-Type: application/json' ${3:+-d "$3"} "$base$2" |
        tee -a /lab/out/responses
}

is_available() {
    [ "$(api GET "/volume/v3/volumes/$volume" | jq -r .volume.status)" = available ]
}

is_active() {
    [ "$(api GET "/compute/v2.1/servers/$server" | jq -r .server.status)" = ACTIVE ]
}

start_node --insecure
run holm openstack enable
secret=$(holm openstack config lab --role administrator -o json | jq -r .clouds.holm.auth.application_credential_secret)
token=$(jq -n --arg secret "$secret" '{auth: {identity: {methods: ["password"], password: {user: {name: "lab", password: $secret}}}}}' |
    curl -sS --fail -o /dev/null -w '%header{x-subject-token}' -H 'Content-Type: application/json' -d @- "$base/identity/v3/auth/tokens")

image=$(api POST /image/v2/images '{"name": "debian", "disk_format": "qcow2", "container_format": "bare", "os_admin_user": "debian"}' | jq -r .id)
curl -sS --fail-with-body -H "X-Auth-Token: $token" -H 'Content-Type: application/octet-stream' -T /images/debian.qcow2 \
    "$base/image/v2/images/$image/file"
flavor=$(api POST /compute/v2.1/flavors '{"flavor": {"name": "small", "ram": 1024, "vcpus": 1, "disk": 0}}' | jq -r .flavor.id)
mkdir -p /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
api POST /compute/v2.1/os-keypairs "$(jq -R '{keypair: {name: "lab", public_key: .}}' /root/.ssh/id_ed25519.pub)" >/dev/null
group=$(api GET '/network/v2.0/security-groups?name=default' | jq -r '.security_groups[0].id')
api POST /network/v2.0/security-group-rules "$(jq -n --arg group "$group" \
    '{security_group_rule: {security_group_id: $group, direction: "ingress", protocol: "tcp", port_range_min: 22, port_range_max: 22}}')" >/dev/null
server=$(api POST /compute/v2.1/servers "$(jq -n --arg image "$image" --arg flavor "$flavor" --arg password "$password" \
    '{server: {name: "web", imageRef: $image, flavorRef: $flavor, key_name: "lab", adminPass: $password}}')" | jq -r .server.id)
until_so 600 "the server is active" is_active
logged_in

# shellcheck disable=SC2016 # Perl expands these variables.
check='chomp($given = <STDIN>); $hash = (getpwnam "debian")[1]; print crypt($given, $hash) eq $hash ? "yes" : "no"'
same "the guest has the password" "$(guest "sudo perl -e '$check'" <<<"$password")" yes

volume=$(api POST /volume/v3/volumes '{"volume": {"name": "data", "size": 1}}' | jq -r .volume.id)
device=$(api POST "/compute/v2.1/servers/$server/os-volume_attachments" "{\"volumeAttachment\": {\"volumeId\": \"$volume\"}}" |
    jq -r .volumeAttachment.device)
until_so 300 "the guest has $device" guest test -b "$device"
api DELETE "/compute/v2.1/servers/$server/os-volume_attachments/$volume"
until_so 300 "the volume is available again" is_available
same "the guest still has the volume" "$(guest "test -b $device && echo yes || echo no")" no
api DELETE "/volume/v3/volumes/$volume"
no_differences
