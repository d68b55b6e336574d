#cloud-config
# Every process on a machine can read its user data, so this file holds no secret.
ssh_pwauth: false
# machine.sh writes the nodes' names into /etc/hosts, and they must outlast a reboot.
manage_etc_hosts: false
package_update: true
package_upgrade: true
