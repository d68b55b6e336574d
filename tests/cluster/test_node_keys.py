"""Nodes on three machines encrypt and authenticate their traffic with keys that they draw themselves."""

import base64
import os
import re
import shutil
import signal
import stat
import subprocess

import pytest
from machines import Tap, clear_pairs, machines
from pods import AUTO, ISOLATED, SECRET

from lib import NODES, run, until

pytestmark = ISOLATED
PLAINTEXT = '--security-inter-broker-protocol=PLAINTEXT'
END_OF_CERTIFICATE = '-----END CERTIFICATE-----'


def drawn_secret(c, node):
    text = re.search(r'^cluster\.secret=(.*)$', c.file(node, 'identity').read_text(), re.MULTILINE)[1]
    return text.encode(), base64.urlsafe_b64decode(f'{text}==')


def lose_key(c, node):
    c.end(node, signal.SIGTERM)
    c.file(node, 'identity.pem').unlink()
    c.start(node)


@pytest.mark.parametrize(
    'options', [[], ['--shards=3'], ['--tls-provider=mbedtls']], ids=['default', 'shards', 'mbedtls']
)
def test_nothing_is_readable_from_the_first_contact_on(d, options):
    with machines(d, *options) as c:
        with Tap(c, *NODES) as tap:
            c.begin()
        for node in NODES:
            identity = c.file(node, 'identity').read_text()
            key = base64.urlsafe_b64decode(re.search(r'^directory\.key=(.*)$', identity, re.MULTILINE)[1] + '==')
            assert not any(map(tap.carrying, [*drawn_secret(c, node), key, b'kept']))
            assert stat.S_IMODE(c.file(node, 'identity.pem').stat().st_mode) == 0o600

        assert tap.size() > 10_000 and not clear_pairs(c)
        assert c.recorded() == {node: c.fingerprint(node) for node in NODES}
        assert len(set(c.recorded().values())) == len(NODES) and not c.status()['upgrade_due']

        for node in NODES:
            c.restart(node)
        assert not clear_pairs(c) and c.recorded() == {node: c.fingerprint(node) for node in NODES}


@pytest.mark.parametrize('protocol', [[], [PLAINTEXT]], ids=['keys', 'clear'])
def test_a_stranger_with_the_secret_and_a_members_identity_stays_out(d, protocol):
    """It has all of node 3's directory but the key, and takes that node's place while the others restart."""
    with machines(d) as c:
        c.begin()
        c.end(3, signal.SIGTERM)
        shutil.copytree(c.path(3, 'data'), c.path(4, 'data'), ignore=shutil.ignore_patterns('identity.pem'))
        c.own[4] = [f'--cluster-peers={c.ip(1)},{c.ip(2)},{c.ip(4)}', *protocol]
        c.start(4)
        until(lambda: c.waiting() == {3: c.waiting().get(3)} and c.waiting()[3] not in (None, c.recorded()[3]))

        c.kill(1, 2)
        seen = {n: c.log(n).count('node 3 is up') for n in (1, 2)}
        for n in 1, 2:
            c.start(n)
        until(lambda: c.ready(1) and c.ready(2) and 3 in c.waiting(1) and 3 in c.waiting(2))
        assert seen == {n: c.log(n).count('node 3 is up') for n in (1, 2)} and not c.ready(4)

        c.start(3)
        c.settled(*NODES)
        assert 'the node is up' in c.run(1, 'replace-node', '3').stderr
        assert not c.ready(4) and c.recorded()[3] == c.fingerprint(3)
        c.kill(4)


def test_a_new_node_waits_with_its_fingerprint_and_a_replaced_one_is_refused(d):
    with machines(d) as c:
        c.begin()
        c.start(4)
        until(lambda: c.waiting() == {4: c.fingerprint(4)})
        assert c.fingerprint(4) in c.run(2, 'status').stdout
        assert 'cluster.secret=' not in c.file(4, 'identity').read_text() and not c.ready(4)

        c.change(2, 'add-node', '4')
        c.settled(1, 2, 3, 4)
        assert c.recorded()[4] == c.fingerprint(4)

        before = c.fingerprint(3)
        c.unmount(3)
        until(lambda: c.fingerprint(3) != before and c.waiting() == {3: c.fingerprint(3)})
        c.change(1, 'replace-node', '3')
        c.settled(1, 2, 3, 4)
        assert c.recorded()[3] == c.fingerprint(3) and not clear_pairs(c)

        c.kill(3)
        os.rename(c.path(3, 'data'), c.path(3, 'new'))
        os.rename(c.path(3, 'disk-aside'), c.path(3, 'data'))
        c.start(3)
        c.said(3, 'this node was replaced')
        c.processes[3].kill()
        c.processes.pop(3).wait()

        shutil.rmtree(c.path(3, 'data'))
        os.rename(c.path(3, 'new'), c.path(3, 'data'))
        c.start(3)
        c.settled(1, 2, 3, 4)


def test_a_node_that_has_lost_its_key_keeps_its_data(d):
    with machines(d) as c:
        c.begin()
        c.create('only', 1, 3)
        before = c.fingerprint(2)
        lose_key(c, 2)

        until(lambda: 'replace-node' in c.http(2, '/ready')[1].get('remedy', '') + c.log(2))
        until(lambda: c.fingerprint(2) != before and c.waiting() == {2: c.fingerprint(2)})
        assert 'node-key-unknown' in c.log(2) or 'has not recorded' in c.log(2)
        assert 'It keeps its data' in c.run(1, 'status').stdout and c.recorded()[2] == before

        assert 'it keeps its data' in c.change(3, 'replace-node', '2')
        c.settled(*NODES)
        assert c.recorded()[2] == c.fingerprint(2) and not c.waiting()


def test_a_key_that_is_put_back_needs_no_command(d):
    with machines(d) as c:
        c.begin()
        key = c.file(2, 'identity.pem').read_text()
        lose_key(c, 2)
        until(lambda: 2 in c.waiting())

        c.kill(2)
        c.file(2, 'identity.pem').write_text(key[:200])
        c.start(2)
        assert c.processes.pop(2).wait() != 0 and 'identity.pem is damaged' in c.log(2)

        other_key = c.file(1, 'identity.pem').read_text().partition(END_OF_CERTIFICATE)[2]
        for text in key[:200], ''.join(key.partition(END_OF_CERTIFICATE)[:2]) + other_key:
            c.file(2, 'identity.pem').write_text(text)
            checked = run('fsck', '--data-dir', c.path(2, 'data'))
            assert checked.returncode == 1 and 'identity.pem is damaged. Restore it' in checked.stdout, checked

        c.file(2, 'identity.pem').write_text(key)
        assert run('fsck', '--data-dir', c.path(2, 'data')).returncode == 0
        c.file(2, 'known-nodes').write_bytes(b'damaged')
        c.start(2)
        c.settled(*NODES)
        assert c.file(2, 'known-nodes').read_bytes() == c.file(1, 'known-nodes').read_bytes()


def test_automatic_admission_records_keys_only_with_the_secret(d):
    with machines(d, *AUTO) as c:
        c.own = dict.fromkeys(NODES, SECRET)
        c.begin()
        c.own[4] = ['--cluster-secret=not-the-one-of-the-cluster']
        c.start(4)
        c.said(4, 'has another cluster.secret')
        assert not c.waiting()

        c.kill(4)
        c.own[4] = SECRET
        c.start(4)
        c.settled(1, 2, 3, 4)

        before = c.fingerprint(2)
        lose_key(c, 2)
        c.settled(1, 2, 3, 4)
        assert c.recorded()[2] == c.fingerprint(2) != before


def test_a_node_that_was_away_learns_a_new_key_from_another(d):
    """Node 3 knows only the old key of node 2, which leads the metadata whenever it can."""
    with machines(d) as c:
        c.founders = 1, 2, 3, 4, 5
        c.begin(5)
        c.end(3, signal.SIGTERM)
        for node in 2, 4, 5:
            before = c.fingerprint(node)
            lose_key(c, node)
            until(lambda node=node, before=before: c.waiting().get(node) not in (None, before))
            c.change(1, 'replace-node', str(node))
            until(lambda node=node: c.ready(node))

        if c.status()['leader_id'] == 1:
            c.end(1, signal.SIGTERM)
            until(lambda: c.status(2)['leader_id'] in (2, 4, 5))
            c.start(1)
        c.start(3)
        c.settled(*c.founders)
        assert c.recorded(3) == {node: c.fingerprint(node) for node in c.founders}


def test_a_cluster_that_has_lost_all_keys_records_new_ones_in_clear_text(d):
    with machines(d) as c:
        c.begin()
        before = c.recorded()
        c.kill(*NODES)
        for node in NODES:
            c.file(node, 'identity.pem').unlink()
            c.own[node] = [PLAINTEXT]
            c.start(node)
        c.settled(*NODES)
        until(lambda: all(c.recorded()[node] != before[node] for node in NODES))

        for node in NODES:
            c.restart(node)
        assert not clear_pairs(c) and c.recorded() == {node: c.fingerprint(node) for node in NODES}


def test_one_rolling_restart_changes_the_protocol(d):
    os.mkdir(f'{d}/tls')
    names = ','.join(f'IP:192.0.2.{n}' for n in NODES)
    subprocess.run(
        f'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=nodes -addext subjectAltName={names} -keyout key -out cert',
        shell=True,
        cwd=f'{d}/tls',
        check=True,
        capture_output=True,
    )
    files = [f'--tls-cert={d}/tls/cert', f'--tls-key={d}/tls/key', f'--ssl-truststore-location={d}/tls/cert']
    ssl = [*files, '--kafka-protocol=PLAINTEXT', '--security-inter-broker-protocol=SSL']

    with machines(d, '--shards=2') as c:
        c.begin()
        c.restart(1, PLAINTEXT)
        assert not clear_pairs(c)
        with c.writing():
            c.restart(2, PLAINTEXT)
            c.restart(3, PLAINTEXT)
        assert len(clear_pairs(c)) >= 2 and 'clear-text' not in c.problems(1)

        with c.writing():
            for node in NODES:
                c.restart(node, *ssl)
        assert not clear_pairs(c)

        c.start(4)
        c.said(4, 'has another security.inter.broker.protocol')
        assert not c.waiting()
        c.kill(4)

        with c.writing():
            for node in NODES:
                c.restart(node)
        assert not clear_pairs(c)


def test_a_single_node_grows_into_a_cluster_with_keys(d):
    with machines(d) as c:
        c.own[1] = ['--cluster-peers=', f'--advertised-addr={c.ip(1)}']
        c.start(1)
        until(lambda: c.ready(1))
        c.create('kept', 1)
        for node in 2, 3:
            c.start(node)

        added = [*c.enter(1), c.command(1)[0][4], 'cluster', 'add-node', c.ip(2), c.ip(3), '--admin-api-key=let-me-in']
        until(lambda: subprocess.run(added, capture_output=True, check=False).returncode == 0 or len(c.recorded()) == 3)
        c.settled(*NODES)
        until(lambda: all(len(p['isr']) == 3 for p in c.status()['partitions']))
        assert not clear_pairs(c) and c.recorded() == {node: c.fingerprint(node) for node in NODES}
