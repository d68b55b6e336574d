"""The check that every change of nodes passes: last replicas, room and min.insync.replicas. A removal says why it waits, and can be cancelled."""

import contextlib
import os
import shutil
import signal
import struct
import types

import pytest
from damage import files
from pods import AUTO, ISOLATED, PARTITIONS, SECRET, name_hosts, pods

from lib import Failed, raw, secured, security, until
from lib.embedded import Admin, chronik
from lib.waiting import check_code, check_settled

CLUSTER_AUTHORIZATION_FAILED = 31
FOUR, FIVE = (['--cluster-peers', ','.join(f'pod-{n}' for n in range(count))] for count in (4, 5))


def answers(c, node, words, code, text):
    """Repeats the command until it ends so."""

    def attempt():
        done = c.run(node, *words.split())
        check_settled(done.returncode == code and text in done.stdout + done.stderr, done)
        return True

    until(attempt, f'{words} does not say: {text}')


def create(c, topic, **fields):
    until(
        lambda: c.http(1, '/admin/topics', 'POST', body={'topic': topic, 'partitions': 1, **fields})[0] in (201, 409),
        f'{topic} is not made',
    )


def member(c, node, at=1):
    return next((n for n in c.status(at)['nodes'] if n['node_id'] == node), None)


def use_up(c, *nodes):
    """Their disks report no free space, but still take writes."""
    for n in nodes:
        with open(c.path(n, 'disk.used'), 'w') as f:
            f.truncate(100)
    until(
        lambda: all(member(c, n, at)['free_bytes'] == 0 for n in nodes for at in c.processes),
        'the disks are not measured',
    )


def test_an_only_replica_needs_a_further_word(folder):
    with pods(folder, place=FOUR) as c:
        c.begin(4)
        c.create('alone', 1)
        c.unmount(4)
        answers(c, 1, 'status', 0, 'gives up its records for ever: chronikd cluster replace-node 4 --accept-loss')
        for at in 1, 2, 3:
            answers(c, at, 'replace-node 4', 1, 'of alone has its only replica')
        answers(c, 2, 'replace-node 4 --force', 1, 'of alone has its only replica')
        answers(
            c,
            2,
            'remove-node 4 --force',
            1,
            "remove-node 4 --accept-loss' gives it up, and may lose acknowledged records",
        )
        assert [c.http(3, f'/admin/nodes?replace=4&{word}', 'POST')[0] for word in ('accept-loss=false', 'yes')] == [
            409,
            400,
        ]
        c.mount(4)
        c.settled(1, 2, 3, 4)
        c.read_back()
        until(lambda: not any(c.status(n)['waiting'] for n in (1, 2, 3)), 'the empty directory is still listed')

        c.unmount(4)
        c.acknowledged = {place: records for place, records in c.acknowledged.items() if place[0] != 'alone'}
        answers(
            c,
            2,
            'replace-node 4 --accept-loss',
            0,
            'is replaced. Partitions whose only replica was on its old disk: 1.',
        )
        until(lambda: c.ready(4), 'the new directory is not let in')
        assert any("no leader until 'chronikd cluster recover --empty --yes'" in c.log(n) for n in (1, 2, 3))
        for at in 1, 4:
            answers(c, at, 'status', 0, 'begin empty: chronikd cluster recover --empty --yes')
        answers(c, 1, 'recover --empty --yes', 0, '')
        c.settled(1, 2, 3, 4)
        assert 'recover' not in c.run(1, 'status').stdout
        c.kill(4)
        shutil.rmtree(c.path(4, 'data'))
        os.rename(c.path(4, 'disk-aside'), c.path(4, 'data'))
        c.start(4)
        old = c.processes.pop(4)
        try:
            until(lambda: old.poll() is not None, 'the replaced directory runs on')
        finally:
            old.kill()
        assert (
            old.returncode > 0 and 'this node was replaced' in c.log(4) and "'chronikd cluster status'" in c.log(4)
        ), c.log(4)


def place(c, topic, nodes, config=None):
    """Makes a topic with one partition on these nodes, and writes to it."""
    assignment = struct.pack(f'>iii{len(nodes)}i', 1, 0, len(nodes), *nodes)
    options = [raw.string(name) + raw.string(value) for name, value in (config or {}).items()]
    body = (
        struct.pack('>i', 1)
        + raw.string(topic)
        + struct.pack('>ih', -1, -1)
        + assignment
        + struct.pack('>i', len(options))
        + b''.join(options)
        + struct.pack('>i', 30000)
    )

    def attempt():
        with c.connect(1) as kafka:
            return kafka.request(raw.CREATE_TOPICS, 0, body)[-1] in (0, 36)

    until(attempt, f'{topic} is not made')
    c.acknowledged.setdefault((topic, 0), [])
    c.write()


def reassign(c, at, topic, nodes):
    """Asks for these nodes by AlterPartitionReassignments, and returns the answer's bytes."""
    target = (
        bytes([len(topic) + 1])
        + topic.encode()
        + struct.pack(f'>BiB{len(nodes)}i', 2, 0, len(nodes) + 1, *nodes)
        + bytes(3)
    )
    with c.connect(at) as kafka:
        return kafka.request(45, 0, b'\0' + struct.pack('>iB', 30000, 2) + target)


def replicas_of(c, topic):
    return [p['replicas'] for p in c.status()['partitions'] if p['topic'] == topic][0]  # noqa: RUF015


def node_4_stays(c, why):
    """Its directory is empty. Neither a command nor automatic admission gives up its disk."""
    for at in 1, 2, 3:
        answers(c, at, 'status', 0, f'may have its only whole copy on the disk of node 4, since node 3 {why}')
    answers(c, 1, 'replace-node 4', 1, why)
    answers(c, 2, 'remove-node 4', 1, why)
    c.mount(4)
    c.settled(1, 2, 3, 4, 5)


def restart_with_one_mark(c):
    """Afterwards only the file `older` tells of node 3's loss."""
    until(lambda: os.path.exists(c.path(3, 'data/older')), 'node 3 does not record its loss')

    # Its log outgrows the lost one, so no other node reports the loss again.
    for partition in list(range(PARTITIONS)) * 30:
        c.at_leader('kept', partition, lambda k, p=partition: check_code(k.produce('kept', raw.batch([b'x']), p)[0]))
    c.kill(3)

    # A kill can find the log's own mark absent, but only just before the replica of `pair` is created.
    with contextlib.suppress(FileNotFoundError):
        os.unlink(c.path(3, 'data/wal/torn'))
    c.start(3)
    until(lambda: c.ready(3), 'node 3 does not get ready again')


def older_copy(folder, has_topic, restarts=False):
    with pods(folder, *AUTO) as c:
        c.begin(5)
        if has_topic:
            place(c, 'pair', [4, 3])
        c.end(3, signal.SIGTERM)
        shutil.copytree(c.path(3, 'data'), f'{folder}/older')
        c.start(3)
        c.settled(1, 2, 3, 4, 5)
        place(c, 'pair', [4, 3])
        c.end(3, signal.SIGTERM)
        shutil.rmtree(c.path(3, 'data'))
        os.rename(f'{folder}/older', c.path(3, 'data'))
        c.unmount(4)
        c.start(3)
        c.said(3, 'has lost synced data')
        until(lambda: c.ready(3), 'node 3 does not get ready')
        if restarts:  # the others compare its next start with this one
            restart_with_one_mark(c)
        node_4_stays(c, 'may have lost synced data')


def test_an_older_directory_is_no_copy(folder):
    older_copy(folder, True)


def test_a_directory_from_before_the_topic_is_no_copy(folder):
    older_copy(folder, False)


def test_a_restart_does_not_make_it_a_copy(folder):
    older_copy(folder, False, restarts=True)


def test_a_damaged_replica_is_no_copy(folder):
    def holders(kind):
        return [path for path, bytes_ in files(c, 3, kind) if b'7654321' in bytes_]

    with pods(folder, *AUTO, '--wal-rotation-ms', '1000') as c:
        c.begin(5)
        c.acknowledged.clear()
        c.sent = 7654320
        place(c, 'pair', [4, 3])
        until(lambda: c.write(200000) or (holders('packs') and not holders('wal')), 'the first record stays in the log')
        c.end(3, signal.SIGTERM)
        for path in holders('packs'):
            os.unlink(path)
        c.unmount(4)
        c.start(3)
        until(lambda: c.status(3)['damaged_replicas'] > 0, 'the damage is not found')
        node_4_stays(c, 'has damaged replicas')


def test_the_target_of_a_move_loses_its_disk(folder):
    with pods(folder, place=FOUR) as c:
        c.begin(4)
        place(c, 'moving', [3])
        c.kill(4)
        until(lambda: reassign(c, 1, 'moving', [4]) and 4 in replicas_of(c, 'moving'), 'the move does not begin')
        shutil.rmtree(c.path(4, 'data'))
        c.start(4)
        answers(
            c,
            1,
            'replace-node 4',
            1,
            'of moving is moving, and may have its only replica on the disk of node 4. Node 3 seems to lead it',
        )
        answers(c, 1, 'replace-node 4 --accept-loss', 0, 'replaced')
        c.settled(1, 2, 3, 4)


def test_a_removal_without_room(folder):
    with pods(folder, *AUTO, disk_faults=True) as c:
        c.options.remove('--debug-lossy-disk')  # it refuses writes beyond the free space
        c.begin(4)
        for _ in range(4):
            c.write(200000)
        use_up(c, 1, 2, 3)
        answers(c, 1, 'shrink 3', 1, 'no other node has room for partition')
        answers(c, 2, 'remove-node 4', 1, 'no other node has room for partition')
        assert not member(c, 4)['leaving']

        placed = [sorted(p['replicas']) for p in c.status()['partitions']]
        answers(c, 2, 'remove-node 4 --force', 0, 'then it leaves')
        for at in 1, 2, 3, 4:
            answers(c, at, 'status', 0, 'Node 4 is being removed, and waits: no other node has room')
        answers(c, 3, 'shrink 3', 1, 'no other node has room')
        assert [sorted(p['replicas']) for p in c.status()['partitions']] == placed
        with c.connect(1) as kafka:
            assert kafka.create_topic('wide', 1, 4) == 38
        assert c.metric(1, 'chronik_nodes_leaving') == 1 and c.metric(1, 'chronik_cluster_upgrade_due') == 0
        answers(c, 3, 'add-node 4', 1, 'cluster cancel 4')
        answers(c, 3, 'cancel', 0, 'cancelled')
        assert 'cancelled' in c.run(1, 'shrink', '3', '--wait').stderr
        until(lambda: not member(c, 4)['leaving'], 'node 4 still leaves')
        answers(c, 3, 'cancel 4', 1, 'not being removed')

        assert c.http(2, '/admin/remove-node', 'POST', body={'node_id': 4, 'force': True})[0] == 202
        c.start(5)
        c.settled(1, 2, 3, 5)


def test_a_move_by_hand_passes_the_same_check(folder):
    with pods(folder, place=FOUR, disk_faults=True) as c:
        c.options.remove('--debug-lossy-disk')
        c.begin(4)
        place(c, 'moving', [1, 2])
        for _ in range(4):
            c.write(200000)
        use_up(c, 4)
        create(c, 'strict', replication_factor=3, config={'min.insync.replicas': '3'})
        for at in 1, 2, 3, 4:
            until(
                lambda at=at: b'Node 4 has no room for this partition' in reassign(c, at, 'moving', [1, 4]),
                'the room is not checked',
            )
            until(
                lambda at=at: b'min.insync.replicas=3' in reassign(c, at, 'strict', [1, 2]),
                'min.insync.replicas is not checked',
            )
        assert replicas_of(c, 'moving') == [1, 2] and len(replicas_of(c, 'strict')) == 3
        until(
            lambda: reassign(c, 2, 'moving', [1, 3]) and replicas_of(c, 'moving') == [1, 3],
            'a move with room does not begin',
        )


def log_in(c, user):
    c.connect = lambda node: contextlib.closing(security.connect(f'{c.ip(node)}:9092', user))


@contextlib.contextmanager
def host(c, node):
    """The node runs in this process meanwhile, and does not lead the metadata."""
    c.end(node, signal.SIGTERM)
    with chronik.Node(
        c.path(node, 'data'),
        node_id=node,
        bind_addr=c.ip(node),
        cluster_peers=FOUR[1],
        cluster_secret=SECRET[1],
        debug_follower=node,
        authorizer_class_name=security.AUTHORIZER,
    ) as embedded:
        yield Admin(embedded)
    c.start(node)


def refuses(call, text):
    def attempt():
        try:
            call()
        except chronik.Error as e:
            check_settled(e.name == 'EINVAL' and text in str(e), e)
            return True
        raise Failed(f'the change is not refused with: {text}')

    until(attempt, f'the host is not told: {text}')


def test_the_checks_with_acls_and_for_a_host(folder):
    def as_bob(at, request):
        return secured.ask(
            types.SimpleNamespace(addresses={'http': f'{c.ip(at)}:6092'}), f'POST {request}', secured.basic('bob')
        )

    def allow_bob(*what):
        log_in(c, 'alice')
        with c.connect(1) as kafka:
            until(lambda: security.allow(kafka, 'bob', *what) is None, 'bob gets no ACL')
        log_in(c, 'bob')

    with pods(folder, *secured.RIGHTS, place=FOUR, disk_faults=True) as c:
        c.options.remove('--debug-lossy-disk')
        log_in(c, 'alice')
        c.begin(4)
        place(c, 'wide', [1, 2, 3])
        place(c, 'alone', [4])
        c.write(200000)
        create(c, 'strict', replication_factor=3, config={'min.insync.replicas': '3'})
        use_up(c, 4)
        allow_bob('ALL', 'topic', '*')
        allow_bob('DESCRIBE', 'cluster')
        for at in 1, 2, 3, 4:
            assert reassign(c, at, 'wide', [1, 2])[5:7] == struct.pack('>h', CLUSTER_AUTHORIZATION_FAILED)
            assert {
                as_bob(at, f'/admin/{path}').status
                for path in ('nodes?remove=4&accept-loss', 'nodes?replace=4&accept-loss', 'shrink?nodes=3')
            } == {403}
        allow_bob('ALTER', 'cluster')
        for at in 1, 2, 3, 4:
            until(
                lambda at=at: b'Node 4 has no room for this partition' in reassign(c, at, 'wide', [1, 2, 4]),
                'the room is not checked',
            )
            until(
                lambda at=at: b'min.insync.replicas=3' in reassign(c, at, 'strict', [1, 2]),
                'min.insync.replicas is not checked',
            )
            until(
                lambda at=at: 'no other node has room' in str(as_bob(at, '/admin/nodes?remove=3').body),
                'the removal is not checked',
            )
        with host(c, 2) as admin:
            refuses(lambda: admin.remove_node(3), 'no other node has room')
            c.unmount(4)
            refuses(lambda: admin.replace_node(4), 'of alone has its only replica')
            refuses(lambda: admin.remove_node(4, force=True), 'of alone has its only replica')
            assert admin.request('POST', '/admin/nodes?replace=4&accept-loss', principal='User:carol').status == 403
            until(
                lambda: admin.replace_node(4, accept_loss=True) is None,
                'the host may not accept the loss',
                transient=(chronik.Error,),
            )
            until(lambda: c.ready(4), 'the new directory is not let in')
        del c.acknowledged['alone', 0]
        assert replicas_of(c, 'wide') == [1, 2, 3]


def test_records_in_the_store_need_no_room(folder):
    os.mkdir(f'{folder}/store')
    with pods(
        folder,
        '--object-store-url',
        f'file://{folder}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
        place=FOUR,
        disk_faults=True,
    ) as c:
        c.options.remove('--debug-lossy-disk')
        c.begin(4)
        place(c, 'stored', [1, 2, 3])
        place(c, 'local', [1, 2, 3], {'remote.storage.enable': 'false'})
        c.write(500000)
        use_up(c, 4)
        until(
            lambda: reassign(c, 2, 'stored', [1, 2, 4]) and replicas_of(c, 'stored') == [1, 2, 4],
            'records in the store count',
        )
        c.settled(1, 2, 3, 4)
        for at in 1, 2, 3, 4:
            until(
                lambda at=at: b'Node 4 has no room for this partition (1 MB)' in reassign(c, at, 'local', [1, 2, 4]),
                'local records do not count',
            )
        answers(c, 2, 'remove-node 3', 1, 'no other node has room for partition 0 of local')
        until(lambda: c.http(1, '/admin/topics/local', 'DELETE')[0] == 404, 'the topic stays')
        del c.acknowledged['local', 0]
        answers(c, 2, 'remove-node 3', 0, 'then it leaves')
        c.settled(1, 2, 4)


def test_a_removal_becomes_final_only_without_loss(folder):
    with pods(folder, place=FIVE) as c:
        c.begin(5)
        place(c, 'pair', [4, 3])
        for _ in range(12):  # the throttle lets a copy's first MiB pass
            c.write(200000)
        c.end(3, signal.SIGTERM)
        shutil.copytree(c.path(3, 'data'), f'{folder}/older')
        c.start(3)
        c.settled(1, 2, 3, 4, 5)
        c.write()
        until(
            lambda: c.http(1, '/admin/options?leader.replication.throttled.rate=1000', 'POST')[0] == 200,
            'the rate is not set',
        )
        answers(c, 1, 'remove-node 4', 0, 'then it leaves')
        until(lambda: 4 not in replicas_of(c, 'pair'), 'the move does not begin')
        c.end(3, signal.SIGTERM)
        c.kill(4)
        shutil.rmtree(c.path(3, 'data'))
        os.rename(f'{folder}/older', c.path(3, 'data'))
        c.start(3)
        advice = "the disk of node 4. Start that node. If its disk is lost for good, 'chronikd cluster remove-node 4 --accept-loss'"
        until(lambda: any(advice in c.log(n) for n in (1, 2, 5)), 'the removal does not say why it waits')
        answers(c, 1, 'status', 0, 'of pair may have its only whole copy on ' + advice)
        answers(c, 1, 'add-node 4', 1, 'cluster cancel 4')
        answers(c, 2, 'remove-node 4 --accept-loss', 0, 'then it leaves')
        answers(c, 1, 'add-node 4', 1, 'that is final')
        c.said(3, 'go on with one of their two replicas')
        c.acknowledged.clear()


def test_a_final_removal_is_not_offered_a_cancellation(folder):
    with pods(folder, place=FOUR) as c:
        c.begin(4)
        place(c, 'pair', [4, 3])
        place(c, 'alone', [4])  # the removal waits for it
        del c.acknowledged['alone', 0]
        c.kill(4)
        answers(c, 1, 'remove-node 4 --accept-loss', 0, 'then it leaves')
        answers(c, 1, 'add-node 4', 1, 'that is final')


def test_a_removed_node_recommends_no_recovery(folder):
    with pods(folder, place=FOUR) as c:
        c.begin(4)
        answers(c, 1, 'remove-node 4', 0, 'then it leaves')
        c.settled(1, 2, 3)
        answers(c, 4, 'status', 0, 'it was removed: stop it')
        c.kill(4)
        c.start(4)
        answers(c, 4, 'status', 1, 'this node may have been removed')
        c.said(4, 'If this node was removed or replaced, stop it')


def test_a_cancelled_removal_turns_its_moves_back(folder):
    with pods(folder, place=FOUR) as c:
        c.begin(4)
        for _ in range(12):  # the throttle lets a copy's first MiB pass
            c.write(200000)
        until(
            lambda: c.http(1, '/admin/options?leader.replication.throttled.rate=1000', 'POST')[0] == 200,
            'the rate is not set',
        )
        placed = [sorted(p['replicas']) for p in c.status()['partitions']]
        answers(c, 1, 'remove-node 4', 0, 'then it leaves')
        until(lambda: all(4 not in p['replicas'] for p in c.status()['partitions']), 'the moves do not begin')
        assert 'still have to move: 3' in member(c, 4)['removal']
        answers(c, 2, 'cancel 4', 0, 'cancelled')
        c.settled(1, 2, 3, 4)
        until(
            lambda: [sorted(p['replicas']) for p in c.status()['partitions']] == placed,
            'the partitions do not turn back',
        )


def test_min_insync_replicas(folder):
    with pods(folder, place=FIVE) as c:
        c.begin(5)
        create(c, 'all', replication_factor=5, config={'min.insync.replicas': '5'})
        answers(c, 4, 'may-stop', 0, 'all-0 takes no records with acks=all meanwhile')
        answers(c, 1, 'remove-node 5 --force', 1, 'lower its min.insync.replicas')
        until(lambda: c.http(1, '/admin/topics/all', 'DELETE')[0] == 404, 'the topic stays')
        create(c, 'more', replication_factor=3, config={'min.insync.replicas': '5'})
        answers(c, 1, 'remove-node 5', 1, 'more has min.insync.replicas=5')
        create(c, 'four', replication_factor=5, config={'min.insync.replicas': '4'})
        answers(c, 4, 'may-stop', 0, 'may stop')
        c.end(5, signal.SIGTERM)
        for at in 1, 2, 3, 4:
            answers(c, at, 'may-stop', 1, 'four-0 (min.insync.replicas=4)')
        c.start(5)
        answers(c, 4, 'may-stop', 0, 'may stop')


pytestmark = ISOLATED


@pytest.fixture(scope='module', autouse=True)
def prepared():
    name_hosts()
