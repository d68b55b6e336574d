#!/bin/bash
# The part that runs on a machine, as root. deploy.sh sends it by ssh with each call. Every command may be repeated.
#
#   volume DEVICE new|used   mounts the data volume; formats it only if it is new and blank
#   hosts ADDRESS...         names the nodes chronik-node-1, chronik-node-2, ...
#   install DIGEST           reads a tar file of packages and options, and restarts the broker with them
#   digest                   prints the digest of the last complete installation
#   status                   prints the broker's /admin/status
#   start, stop
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
data=/var/lib/chronik
etc=/etc/chronik

die() {
    echo "$*" >&2
    exit 1
}

do_volume() {
    local device=$1 age=$2 found=0 uuid i
    # cloud-init also fails for mere warnings. The steps below report the faults that matter.
    cloud-init status --wait >/dev/null || true
    for ((i = 0; i < 120; i++)); do [ -e "$device" ] || sleep 1; done
    # blkid takes an unreadable device for a blank one.
    head -c 1M "$device" >/dev/null || die "The volume $device cannot be read. Check that it is attached."
    blkid -p "$device" >/dev/null || found=$?
    if [ "$found" = 2 ]; then
        [ "$age" = new ] || die "$device has been in use, but shows no file system. It is left as it is: try e2fsck."
        mkfs.ext4 -q -m 0 -L chronik "$device"
    fi
    [ "$(blkid -p -o value -s LABEL "$device")" = chronik ] || die "$device holds other data, and is left as it is. Use a blank volume."
    uuid=$(blkid -p -o value -s UUID "$device")
    if ! grep -q "^UUID=$uuid " /etc/fstab; then
        ! mountpoint -q "$data" || die "Another volume is mounted at $data. Reboot the machine without it."
        sed -i "\\| $data |d" /etc/fstab
        echo "UUID=$uuid $data ext4 noatime,nofail 0 2" >>/etc/fstab
        systemctl daemon-reload
    fi
    mkdir -p "$data"
    mountpoint -q "$data" || mount "$data"
}

do_hosts() {
    local n=0 address
    {
        sed '/ chronik-node-[0-9]*$/d' /etc/hosts
        for address; do echo "$address chronik-node-$((++n))"; done
    } >/etc/hosts.new
    mv /etc/hosts.new /etc/hosts
}

# chronikd_with FOLDER ARGUMENT...: with the options in that folder.
chronikd_with() (
    set -a
    # shellcheck source=/dev/null
    . "$1/environment"
    chronikd "${@:2}" --config "$1/chronik.toml"
)

# The package starts the service. Without its options or its volume, the broker would begin as an empty, single node.
guard_service() {
    mkdir -p /etc/systemd/system/chronik.service.d
    cat >/etc/systemd/system/chronik.service.d/cloud.conf <<END
[Unit]
RequiresMountsFor=$data
ConditionPathIsMountPoint=$data
ConditionPathExists=$etc/environment

[Service]
EnvironmentFile=$etc/environment
END
    systemctl daemon-reload
}

install_packages() {
    local sums
    sums=$(sha256sum ./*.deb)
    [ "$sums" != "$(cat "$etc/packages" 2>/dev/null)" ] || return 0
    rm -f "$etc/packages"
    {
        apt-get update &&
            apt-get install -y --reinstall --allow-downgrades -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold ./*.deb
    } >log 2>&1 || die "$(tail -n 20 log)"$'\nThe packages cannot be installed. IMAGE must be the release on which they were made.'
    echo "$sums" >"$etc/packages"
}

do_install() {
    bundle=$(mktemp -d)
    trap 'rm -rf "$bundle"' EXIT
    cd "$bundle"
    tar -xmo -f -
    guard_service
    rm -f "$etc/digest"
    install_packages
    chronikd_with "$bundle" config >/dev/null || die 'chronikd refuses the new options, so they are not installed.'
    if grep -q ^OBJECT_STORE_BACKEND= environment; then
        chronikd_with "$bundle" store check >log 2>&1 || die "$(cat log)"$'\nThe bucket does not work, so the new options are not installed.'
    fi
    install -m 640 -g chronik ca.pem node.pem chronik.toml environment "$etc"
    sync -f "$etc"
    systemctl restart chronik
    echo "$1" >"$etc/digest"
}

do_digest() { cat "$etc/digest" 2>/dev/null || true; }
do_status() { chronikd_with "$etc" cluster status --json; }
do_start() { systemctl start chronik; }
do_stop() { systemctl stop chronik; }

"do_$1" "${@:2}"
