"""Installs the clouds' clients and the machines' system, then leaves the network."""

import contextlib
import importlib.util
import os
import re
import sys
import tempfile

import kube
from fixtures import s3_server

from lib import BUILD, CACHE, ROOT, bare

SYSTEM, TOOLS, MODULES = (
    f'{CACHE}/systems/cloud-machine',
    f'{CACHE}/cloud-tools',
    f'{CACHE}/moto-5.2.1-{sys.implementation.cache_tag}',
)
UNPACK = """mkdir -p "$0/debs"; cd "$0/debs"; apt-get download -qq "$@"
    for deb in *.deb; do dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C ..; done"""


def install():
    archive = bare.system(*bare.PACKAGES)
    kube.install(
        SYSTEM,
        'sh',
        '-ec',
        f'mkdir "$0"; tar -xf "$1" -C "$0" --exclude ./usr/lib/gcc --exclude ./usr/include; shift; {UNPACK}',
        SYSTEM,
        archive,
        *['openssh-server', 'libwrap0', 'e2fsprogs', 'libext2fs2', 'sudo', 'apt', 'libapt-pkg6.0', 'libxxhash0'],
    )
    kube.install(
        TOOLS, 'sh', '-ec', UNPACK, TOOLS, 'hcloud-cli', 'cloud-init'
    )  # installed, cloud-init would configure this machine
    s3_server()


def need_modules():
    if not all(map(importlib.util.find_spec, ('moto', 'awscli', 'flask_cors', 'jsonschema'))):
        kube.install(
            MODULES,
            sys.executable,
            '-m',
            'pip',
            '-q',
            'install',
            '--target',
            MODULES,
            'moto[ec2,s3,ssm]==5.2.1',
            'awscli==1.45.11',
            'flask',
            'flask-cors',
            'jsonschema',
        )
        sys.path.insert(0, MODULES)


@contextlib.contextmanager
def installed():
    """Gives the tests' environment, which lacks the caller's credentials."""
    bare.need(
        ip='iproute2',
        nft='nftables',
        ssh='openssh-client',
        jq='jq',
        curl='curl',
        openssl='openssl',
        mmdebstrap='mmdebstrap',
    )
    kube.need_namespaces()
    install()
    with tempfile.TemporaryDirectory(prefix='chronik-') as d:
        env = {
            'CNK_TEST_PACKAGES': d,
            **{name: value for name, value in os.environ.items() if re.match('CNK_|LANG', name)},
        }
        if env['CNK_TEST_PACKAGES'] == d:
            bare.run(f'{ROOT}/tools/package/deb', d)
        env.update(
            CNK_TEST_CACHE=CACHE, HOME=d, PYTHONPATH=MODULES, PATH=f'{TOOLS}/usr/bin:{BUILD}/bin:{os.environ["PATH"]}'
        )
        yield env
