"""An erasure that meets an obstacle names it, and is not complete. After the remedy it is, and no byte is left."""

import contextlib
import time

import files
from disks import NAME
from sequence import scene

from lib import raw
from lib.leaders import create_on

SECRET = b'<secret>'
OPTIONS = {'wal.rotation.size': '1MiB'}
TIERED = OPTIONS | {'object.store.local.bytes': 1, 'wal.rotation.ms': 1000}
OTHER_ID = 'AAAAAAAAAAAAAAAAAAAAAw'


def write(s, topic, value):
    leader = s.wait(lambda: s.admin('kafka').leaders(topic), 'no leader')[0]
    assert raw.Connection(s.brokers.address_of(leader)).produce(topic, raw.batch([value]))[0] == 0


def purge_a_secret(s):
    """It shares its packs with a larger topic, so only an erasure rewrites them."""
    for topic in 'secret', 'public':
        s.admin('kafka').create(topic, 1, {'undo.ms': '0'})
    for _ in range(30):
        write(s, 'secret', SECRET)
        write(s, 'public', bytes(100_000))

    time.sleep(20)
    s.admin('kafka').delete('secret')
    time.sleep(2)
    assert holders(s)


def holders(s):
    tops = [s.brokers.path(node, 'data') for node in s.brokers.founders] + [s.brokers.store] * bool(s.brokers.store)
    return [path for top in tops for path in files.walk(top) if SECRET in files.read(path)]


def erase(s, step=None, disturb=None):
    """Calls disturb() when the node has reached the step."""
    s.renew_clients()
    http = s.admin('http')
    http.ask('POST /admin/erase')

    for _ in range(2000):
        if (report := http.ask('GET /admin/erase'))['state'] == 'done':
            assert not step, f'the step {step} was missed'
            return report
        if step == report['nodes'][0]['step']:
            step = None
            disturb()
        time.sleep(0.005 if step else 0.5)
    raise AssertionError(report)


def check_names(report, *words):
    details = ' '.join(remain['detail'] for remain in report['remains'])
    assert not report['complete'] and all(word in details for word in words), details


def restart(s):
    s.brokers.stop('kill')
    s.start_nodes()
    s.renew_clients()


@contextlib.contextmanager
def obstacle(s):
    """The block sets it up, and applies its remedy. Yields node 1's directory."""
    purge_a_secret(s)
    yield s.brokers.path(1, 'data')

    time.sleep(60)
    report = erase(s)
    assert report['complete'] and not holders(s), report
    assert len(s.wait(lambda: s.admin('kafka').read('public'), 'the other topic is unreadable')) == 30


def with_stray_files(s, folder, said):
    """said: the report's words for each file."""
    for name in said:
        files.make_directory(f'{folder}/{name}'.rpartition('/')[0])
        files.write(f'{folder}/{name}', SECRET)
    check_names(erase(s), *said.values())

    for name in said:
        files.remove(f'{folder}/{name}')


@scene(options=OPTIONS)
def test_files_that_no_module_knows(s):
    said = {
        f'wal/{0:020}.wal': 'Files in wal/ could not be deleted (1)',
        f'packs/{0:016}.tmp': 'belong to no pack in use (1)',
        'sql/7.scratch': 'Scratch files in sql/ stay (1)',
        'wal/damaged/1.wal': 'Damaged files stay (2)',
        'packs/1.damaged': 'Damaged files stay (2)',
    }
    with obstacle(s) as data:
        with_stray_files(s, data, said)


@scene(store=True, options=TIERED)
def test_objects_that_the_cluster_does_not_know(s):
    said = {
        f'backup/{OTHER_ID}/parts/1': 'Backups of removed or recovered nodes stay (1)',
        f'segments/lost/0/0.{"ab" * 16}.segment': 'that the cluster does not know stay (1)',
    }
    with obstacle(s):
        with_stray_files(s, s.brokers.store, said)


@scene(store=True, options=TIERED)
def test_a_store_that_fails(s):
    with obstacle(s):
        s.brokers.store_disk.fail()
        check_names(erase(s), 'no new one could be made', 'Segments of deleted records stay')
        s.brokers.store_disk.heal()


@scene(options=OPTIONS)
def test_a_wal_that_gets_no_new_file(s):
    with obstacle(s):
        s.brokers.disk(1).fail(NAME)
        check_names(erase(s), 'Older files of the write-ahead log stay')
        s.brokers.disk(1).heal()


@scene(options=OPTIONS)
def test_a_failed_rewrite_needs_no_restart(s):
    with obstacle(s):
        disk = s.brokers.disk(1)
        check_names(erase(s, 'packs', lambda: disk.fail(NAME)), 'Packs could not be written anew')
        disk.heal()
    assert not s.admin('http').ask('GET /admin/status')['problems']


@scene(options=OPTIONS)
def test_a_damaged_pack(s):
    with obstacle(s):
        path = next(path for path in holders(s) if '/packs/' in path)
        position = files.read(path).index(bytes(90_000)) + 50_000
        files.write(path, b'\1', position)
        check_names(erase(s), 'Packs could not be written anew (1)')

        files.write(path, b'\0', position)
        restart(s)


@scene(nodes=3, options=OPTIONS)
def test_a_node_without_a_majority(s):
    with obstacle(s):
        s.brokers.stop('kill', 2, 3)
        check_names(erase(s), 'it has erased nothing', 'did not answer')
        s.start_nodes()


@scene(nodes=3, options=OPTIONS)
def test_a_partition_without_a_leader(s):
    with obstacle(s):
        assert create_on(s.brokers, 'pair', [3, 1], 10000) == 0
        s.brokers.stop('kill', 3)
        check_names(erase(s), 'Partition 0 of pair may keep deleted records: its leader does not answer')
        s.start_nodes()


@scene(store=True, options=TIERED)
def test_a_node_without_its_store(s):
    with obstacle(s):
        url = s.brokers.options.pop('object.store.url')
        restart(s)
        check_names(erase(s), "does not have the cluster's object store")

        s.brokers.options['object.store.url'] = url
        restart(s)


@scene(store=True, options=TIERED)
def test_a_topic_that_is_compacted_after_its_upload(s):
    purge_a_secret(s)
    s.admin('kafka').configure('public', {'cleanup.policy': 'compact'})
    check_names(erase(s), 'Topic public has records in the object store, which compaction does not reach')
