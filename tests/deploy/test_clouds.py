"""deploy-aws.sh and deploy-hetzner.sh against emulated clouds, whose machines really install and run the packages."""

import json
import os
import pathlib
import socket

import pytest
from clouds import setup

setup.need_modules()
import jsonschema
import kube
import yaml
from clouds.aws import Aws
from clouds.hetzner import Hetzner
from clouds.machine import S3_SECRET
from network import GATEWAY as ME
from network import sh

from lib import until

pytestmark = pytest.mark.isolated(flags=kube.UNSHARE[1:], outside=setup.installed)

STRANGER = '192.0.2.2'
CLIENT_PORTS = {22, 6092, 9092}
BUCKET = {
    'OBJECT_STORE_BACKEND': 's3',
    'S3_BUCKET': 'events',
    'S3_ENDPOINT': 'http://127.0.0.1:7070',
    'S3_ACCESS_KEY': 'AKIATEST',
    'S3_SECRET_KEY': S3_SECRET,
}


def open_ports(machine, source):
    def is_open(port):
        with socket.socket() as s:
            s.bind((source, 0))
            s.settimeout(0.3)
            return s.connect_ex((machine.public, port)) == 0

    return set(filter(is_open, (*CLIENT_PORTS, 5001, 9291)))


def events(cloud):
    """The brokers' starts and stops since the last call."""
    path = pathlib.Path(cloud.d, 'volumes/events')
    lines = path.read_text().splitlines()
    path.write_text('')
    return lines


def produce(cloud):
    assert not cloud.ctl('topic create kept -p 3').returncode and not cloud.ctl('produce kept a b c').returncode


def check_records(cloud):
    r = cloud.ctl('consume kept')
    assert sorted(r.stdout.split()) == ['a', 'b', 'c'], f'LOST: {r}'


def check_secrets(cloud, said):
    (data,) = cloud.user_data
    assert data.startswith('#cloud-config\n')
    jsonschema.Draft4Validator(
        json.loads(next(pathlib.Path(setup.TOOLS).rglob('schema-cloud-config-v1.json')).read_text())
    ).validate(yaml.safe_load(data))
    state = pathlib.Path(cloud.env['CHRONIK_COMMAND_CONFIG']).parent
    assert not state.stat().st_mode & 0o77
    for name in ('password', 'admin.key', 'cluster.secret'):
        assert (state / name).read_text().strip() not in ''.join([said, data, *cloud.changes])
    for machine in cloud.machines.values():
        assert not machine(
            'find /etc/chronik/environment /etc/chronik/node.pem -perm /7; grep -r deployers-secret /etc/chronik || true'
        )


def one_node(cloud):
    """With a bucket. Its records outlast its machine."""
    os.makedirs(f'{cloud.d}/s3/events')
    pathlib.Path(cloud.d, 'more.toml').write_text('s3_metadata_disabled = true\n')
    cloud.add_foreign_volume(77)
    cloud.run(f'--allow {ME}', f'Set {cloud.KEY}', **{cloud.KEY: ''})
    assert 'create volume chronik, 20 GB' in cloud.run(f'--allow {ME} --dry-run')
    assert not cloud.changes and not os.path.exists(f'{cloud.d}/.local')
    check_secrets(cloud, cloud.run(f'with-storage 50 --allow {ME} --config more.toml', **BUCKET))
    assert ':9092' in cloud.run('status')
    produce(cloud)
    cloud.run('destroy', 'Nothing was deleted', typed='y\n')
    assert 'delete volume chronik' in cloud.run('destroy --with-data --yes --dry-run')
    assert cloud.machines
    cloud.run('destroy', typed='chronik\n')
    assert not cloud.machines and cloud.volume_sizes() == [50, 77]
    cloud.run('')
    check_records(cloud)
    r = cloud.ctl('backup now')
    assert not r.returncode and any(path.is_file() for path in pathlib.Path(cloud.d, 's3/events').rglob('*')), r
    cloud.run('destroy --with-data --yes')
    assert cloud.volume_sizes() == [77] and 'no resources' in cloud.run('status')


def three_nodes(cloud):
    """A second run completes the first, and a third changes only the firewall."""
    cloud.machines_max = 1
    cloud.run(f'cluster --allow {ME} --allow {STRANGER}', 'LimitExceeded')
    cloud.machines_max = 10
    check_secrets(cloud, cloud.run('cluster'))
    assert len(events(cloud)) == len(cloud.machines) == 3 and cloud.volume_sizes() == [20] * 3
    assert open_ports(next(iter(cloud.machines.values())), STRANGER) == CLIENT_PORTS
    produce(cloud)
    cloud.run(f'--allow {ME}')
    assert not events(cloud)
    for machine in cloud.machines.values():
        assert open_ports(machine, ME) == CLIENT_PORTS and not open_ports(machine, STRANGER)
    check_records(cloud)


def test_aws_single(d):
    with Aws(d) as cloud:
        one_node(cloud)


def test_hetzner_single(d):
    with Hetzner(d) as cloud:
        one_node(cloud)


def test_aws_cluster(d):
    with Aws(d) as cloud:
        three_nodes(cloud)
        assert len({machine.zone for machine in cloud.machines.values()}) == 3


def test_aws_makes_nothing_where_the_type_is_missing(d):
    with Aws(d) as cloud:
        cloud.run(f'--allow {ME}', 'No zone', INSTANCE_TYPE='t0.unknown')
        assert not cloud.changes
        cloud.lacking, cloud.machines_max = {'us-east-1a'}, 0
        cloud.run(f'--allow {ME}', 'LimitExceeded')
        cloud.lacking = {'us-east-1b'}
        cloud.run(f'--allow {ME}', 'is in us-east-1b, which has no')


def test_hetzner_cluster(d):
    with Hetzner(d) as cloud:
        three_nodes(cloud)
        # An update begins with the node that is down.
        list(cloud.machines.values())[2]('systemctl stop chronik')
        pathlib.Path(d, 'more.toml').write_text('num_partitions = 4\n')
        cloud.run('--config more.toml')
        assert events(cloud) == [f'{verb} chronik-{n}' for n in (3, 1, 2) for verb in ('stop', 'start')]
        cloud.run('destroy --yes')
        cloud.run('')
        check_records(cloud)


def test_an_update_waits_for_a_node_with_a_lost_volume(d):
    with Hetzner(d) as cloud:
        cloud.run(f'cluster --allow {ME}')
        produce(cloud)
        for kind in ('servers', 'volumes'):
            cloud.delete(kind, *cloud.find(kind, 'chronik-3'))
        events(cloud)
        sh(f"""cd {d}; mkdir new; cp "$CNK_TEST_PACKAGES"/chronik_* new; dpkg-deb -R "$CNK_TEST_PACKAGES"/chronik-store_* parts
            touch parts/usr/share/updated; dpkg-deb -b parts new >/dev/null""")
        cloud.run('--packages new', 'down or behind', WAIT_SECONDS='5')
        assert events(cloud) == ['start chronik-3']
        until(lambda: not cloud.ctl('cluster replace-node 3 --yes').returncode, 'node 3 is not replaced')
        cloud.run('--packages new')
        for machine in cloud.machines.values():
            machine('test -e /usr/share/updated')
        check_records(cloud)


def test_mistakes_leave_a_node_alone(d):
    os.makedirs(f'{d}/s3/events')
    pathlib.Path(d, 'more.toml').write_text('s3_metadata_disabled = true\n')
    pathlib.Path(d, 'wrong.toml').write_text('num_partitions = "many"\n')
    with Hetzner(d) as cloud:
        cloud.run(f'--allow {ME}')
        (machine,) = cloud.machines.values()
        assert not machine('systemd-analyze --man=no verify chronik.service')
        for wrong in ('sasl.password=wrong', 'security.protocol=SSL', 'security.protocol=SASL_PLAINTEXT'):
            assert cloud.ctl(f'topic list --timeout 2 -X {wrong}').returncode
        cloud.run('cluster', 'does not fit')
        cloud.run('with-storage 30', 'another size')
        cloud.run('', 'volumes are in nbg1', LOCATION='hel1')
        cloud.run(f'--allow {ME}', 'credentials are not in', XDG_STATE_HOME=f'{d}/elsewhere')
        cloud.run('--config wrong.toml', 'refuses the new options')
        cloud.run('--config more.toml', 'bucket does not work', **{**BUCKET, 'S3_SECRET_KEY': 'wrong'})
        for harm, refusal in (
            ('e2label $file photos', 'holds other data'),
            ('wipefs -qa $file', 'shows no file system'),
        ):
            machine(f'file=/volumes/{machine.volume.name}; {harm}')
            before = machine.volume.read_bytes()
            cloud.run('', refusal)
            assert machine.volume.read_bytes() == before
        assert events(cloud) == ['start chronik'] and not cloud.ctl('topic list').returncode


def test_wrong_words_change_nothing(d):
    with Hetzner(d) as cloud:
        assert 'never against the cloud' in cloud.run('--help')
        for words, refusal in (
            ('', '--allow'),
            ('--allow', 'needs a value'),
            ('--allow 192.0.2.256', 'IPv4 range'),
            ('--allow 192.0.2.1/3', 'start of its range'),
            ('with-storage 1T', 'number of GB'),
            ('cluster destroy', 'either'),
            ('clutser', 'unknown'),
            (f'--allow {ME} --packages .', 'make package'),
        ):
            cloud.run(words, refusal)
        cloud.run('destroy --yes', 'PROJECT_NAME', PROJECT_NAME='*')
        cloud.run(f'--allow {ME}', 'S3_BUCKET', OBJECT_STORE_BACKEND='s3')
        cloud.run(f'--allow {ME}', 'not found', SSH_KEY_NAME='unknown')
        assert not cloud.changes
