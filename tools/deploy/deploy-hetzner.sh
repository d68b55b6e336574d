#!/bin/bash
# Runs Chronik on Hetzner Cloud: see --help. cloud/deploy.sh has the commands, and describes the functions cloud_*.
# shellcheck source=/dev/null disable=SC2154,SC2034
. "$(dirname "$(realpath "$0")")/cloud/deploy.sh"

: "${SSH_USER:=root}" "${IMAGE:=$release}"
site=hetzner client=hcloud

cloud_help() {
    cat <<END
  SSH_KEY_NAME        your ssh key at Hetzner; required
  HCLOUD_TOKEN        the API token, unless hcloud has a context
  LOCATION            [nbg1]
  SERVER_TYPE         [cx23; for arm64 packages cax11]
  IMAGE               [$release]
END
}

# list RESOURCE JQ_FILTER
list() { hcloud "$1" list --selector "$label=$PROJECT_NAME" -o json | jq -r ".[]? | $2"' | map(. // "-" | tostring) | join(" ")' | sort; }

# create RESOURCE NAME FLAG...
create() { hcloud "$1" create --name "$2" --label "$label=$PROJECT_NAME" "${@:3}" >/dev/null; }

# Hetzner's firewalls do not filter private networks. So the nodes use their public addresses, with TLS.
cloud_list() {
    list server '["machine", .name, .id, .status, .public_net.ipv4.ip, .public_net.ipv4.ip]'
    list volume '["volume", .name, .id, .size, .location.name, .server]'
    list firewall '["firewall", .name, .id]'
    list placement-group '["placement-group", .name, .id]'
}

cloud_check() {
    local used
    for used in $(field volume place); do
        [ "${LOCATION:=$used}" = "$used" ] || die "The project's volumes are in $used. Unset LOCATION, or choose another PROJECT_NAME."
    done
    : "${LOCATION:=nbg1}"
    [ "$(field machine id | wc -l)" -lt "${#names[@]}" ] || return 0
    [ -n "${SSH_KEY_NAME:-}" ] || die 'Set SSH_KEY_NAME to one of your keys: hcloud ssh-key list'
    hcloud ssh-key describe "$SSH_KEY_NAME" >/dev/null
    if [ "$architecture" = arm64 ]; then : "${SERVER_TYPE:=cax11}"; else : "${SERVER_TYPE:=cx23}"; fi
}

set_rules() {
    jq -n --arg allow "$allow" --arg nodes "$(field machine peer)" --argjson clients "$client_ports" --argjson peers "$peer_ports" '
        def from($ranges): {direction: "in", protocol: "tcp", port: tostring, source_ips: $ranges};
        [($clients[] | from($allow / " " | unique)), ($peers[] | from($nodes / "\n" | map(. + "/32")))]' >"$work/rules.json"
    hcloud firewall replace-rules "$(field firewall id)" --rules-file "$work/rules.json" >/dev/null
}

cloud_create() {
    local name
    # A firewall without rules lets nothing in, so a machine is closed from its first second.
    exists firewall || create firewall "$PROJECT_NAME"
    exists placement-group || create placement-group "$PROJECT_NAME" --type spread
    for name in "${names[@]}"; do
        exists volume "$name" || create volume "$name" --size "$gb" --location "$LOCATION"
        exists machine "$name" || create server "$name" --type "$SERVER_TYPE" --image "$IMAGE" --location "$LOCATION" --ssh-key "$SSH_KEY_NAME" \
            --firewall "$PROJECT_NAME" --placement-group "$PROJECT_NAME" --user-data-from-file "$here/user-data.yaml"
        [ "$(field machine state "$name")" != off ] || hcloud server poweron "$name" >/dev/null
    done
    survey
    set_rules
    for name in "${names[@]}"; do
        [ "$(field volume machine "$name")" = "$(field machine id "$name")" ] ||
            retry "The volume $name cannot be attached." hcloud volume attach "$name" --server "$name"
    done
}

cloud_device() { echo "/dev/disk/by-id/scsi-0HC_Volume_$1"; }

# A server holds its volume and its firewall for a while after its deletion.
cloud_delete() {
    local id
    for id in "${@:2}"; do retry "The $1 $id cannot be deleted." hcloud "${1/machine/server}" delete "$id"; done
}

main "$@"
