"""Docker's engine in an emulated machine. An engine changes control groups and the firewall, so it never runs on the machine of the tests."""

import contextlib
import glob
import os
import shutil
import subprocess
import urllib.request

from builder import unshare_mounts

from lib.bare import CACHE, need, run, wait

FOLDER = f'{CACHE}/systems/docker-guest'
PACKAGES = 'docker.io linux-image-cloud-amd64 kmod busybox-static socat'
API_PORT = 2375
PUBLISHED = range(20000, 20100)  # the engine picks containers' ports from these
DOCKER_HOST = f'tcp://127.0.0.1:{API_PORT}'

MOUNT_ROOT = """#!/busybox sh
for module in /*.ko; do /busybox insmod $module; done
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /root
exec /busybox switch_root /root /init
"""
INIT = f"""#!/bin/busybox sh
/bin/busybox mkdir /applets; /bin/busybox --install -s /applets
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/applets
mkdir -p /proc /sys /dev /run /tmp; ln -s /run /var/run
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev; mount -t cgroup2 groups /sys/fs/cgroup
/sbin/modprobe -a virtio_net overlay br_netfilter veth
ln -s iptables-legacy /usr/sbin/iptables; touch /etc/resolv.conf; echo root:x:0:0::/:/bin/sh >/etc/passwd
ip link set lo up; ip address add 10.0.2.15/24 dev eth0; ip link set eth0 up
echo {PUBLISHED[0]} {PUBLISHED[-1]} >/proc/sys/net/ipv4/ip_local_port_range
# The compose files publish on the guest's loopback.
for port in 9092 9093 9094; do socat TCP-LISTEN:$port,bind=10.0.2.15,fork TCP:127.0.0.1:$port & done
containerd &
until [ -S /run/containerd/containerd.sock ]; do sleep 1; done
dockerd --containerd /run/containerd/containerd.sock --dns 127.0.0.1 --tls=false -H tcp://10.0.2.15:{API_PORT}
"""


def install():
    """Unpacks the guest's system, once. This needs the network."""
    need(mmdebstrap='mmdebstrap', depmod='kmod', mke2fs='e2fsprogs')
    if not shutil.which('qemu-system-x86_64'):
        run('apt-get', 'install', '-y', '--no-install-recommends', 'qemu-system-x86')
    if os.path.exists(FOLDER):
        return
    shutil.rmtree(f'{FOLDER}.new', ignore_errors=True)
    os.makedirs(f'{FOLDER}.new')
    run('mmdebstrap', '--variant=extract', f'--include={PACKAGES}', 'bookworm', f'{FOLDER}.new')
    run('sh', '-ec', 'depmod -b . $(ls lib/modules)', cwd=f'{FOLDER}.new')
    os.rename(f'{FOLDER}.new', FOLDER)


def write_disks(folder):
    os.mkdir(f'{folder}/initrd')
    for path, text in (f'{folder}/initrd/init', MOUNT_ROOT), (f'{FOLDER}/init', INIT):
        with open(path, 'w') as f:
            f.write(text)
        os.chmod(path, 0o755)
    run(
        'sh',
        '-ec',
        f"""mkdir dev root; cp {FOLDER}/bin/busybox .; n=10
        for module in $(modprobe -d {FOLDER} -S $(ls {FOLDER}/lib/modules) --show-depends -a virtio_pci virtio_blk ext4 | sed -n 's/^insmod //p'); do
            n=$((n + 1)); cp $module $n.ko
        done
        find . | ./busybox cpio -o -H newc >../initrd.cpio
        mke2fs -q -t ext4 -d {FOLDER} ../disk 30G""",
        cwd=f'{folder}/initrd',
    )


@contextlib.contextmanager
def engine(folder):
    """The engine at DOCKER_HOST. This process moves into a network with loopback alone, where the guest's ports appear."""
    unshare_mounts(network=True)
    run('ip', 'link', 'set', 'lo', 'up')
    run('mount', '-t', 'tmpfs', 'run', '/run')  # so that no client falls back on an engine of this machine
    write_disks(folder)
    forwards = ','.join(f'hostfwd=tcp:127.0.0.1:{port}-:{port}' for port in (API_PORT, 9092, 9093, 9094, *PUBLISHED))
    qemu = subprocess.Popen(
        (
            'qemu-system-x86_64',
            '-accel',
            'tcg',
            '-cpu',
            'Westmere',
            '-m',
            '2G',
            '-nodefaults',
            '-display',
            'none',
            '-no-reboot',
            '-serial',
            f'file:{folder}/console',
            '-kernel',
            *glob.glob(f'{FOLDER}/boot/vmlinuz-*'),
            '-initrd',
            f'{folder}/initrd.cpio',
            '-append',
            'console=ttyS0 quiet panic=-1 mitigations=off apparmor=0 no_timer_check cryptomgr.notests',
            '-drive',
            f'file={folder}/disk,format=raw,if=virtio,cache=unsafe',
            '-nic',
            f'user,model=virtio-net-pci,restrict=on,{forwards}',
        ),
        stdin=subprocess.DEVNULL,
    )

    def listens():
        """the guest's engine listens"""
        with open(f'{folder}/console', 'a+', errors='replace') as console:
            console.seek(0)
            said = console.read()
        if qemu.poll() is not None:
            raise RuntimeError(f'the guest has ended: {said[-4000:]}')
        return 'API listen on' in said

    try:
        wait(listens, 300)
        yield
    finally:
        qemu.kill()
        qemu.wait()


def load(path):
    with open(path, 'rb') as f:
        request = urllib.request.Request(
            f'http://127.0.0.1:{API_PORT}/images/load', f.read(), {'content-type': 'application/x-tar'}
        )
    with urllib.request.urlopen(request) as answer:
        said = answer.read().decode()
    if 'Loaded image' not in said:
        raise RuntimeError(said)
