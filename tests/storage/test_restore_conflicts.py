"""A restore meets something that it must not lose: a newer backup, or a topic in its way."""

import concurrent.futures
import pathlib

import pytest

from lib import Daemon, raw, run, until, web
from lib.ctl import ctl
from lib.deleted import KEY, UNDO, deleted, hide
from lib.programs import faulty_disk


def create_with(b, topic, value):
    c = raw.Connection(b.kafka)
    assert c.create_topic(topic) == 0 and c.produce(topic, raw.batch([value])) == (0, 0)


@pytest.mark.parametrize('backups', [1, 3], ids=['outdated', 'deleted'])
def test_backups_during_the_download_are_restored(d, backups):
    store, hung = pathlib.Path(d, 'store'), pathlib.Path(d, 'disk.hung')
    store.mkdir()
    options = [*UNDO, f'--object-store-url=file://{store}']
    topics = [f't{n}' for n in range(backups + 1)]

    def back_up(topic):
        create_with(old, topic, topic.encode())
        ctl(old.kafka, 'backup', 'now', *UNDO[:2])

    with Daemon(f'{d}/old', *options) as old, concurrent.futures.ThreadPoolExecutor() as pool:
        back_up(topics[0])
        hung.touch()
        restore = pool.submit(
            run, 'backup', 'restore', '--yes', str(store), '-d', f'{d}/new', env=faulty_disk(d), timeout=120
        )
        until(lambda: list(pathlib.Path(d).glob('new/*/*')), 'the download does not begin')

        for topic in topics[1:]:
            back_up(topic)
        hung.unlink()
        assert restore.result().returncode == 0, restore.result()

    with Daemon(f'{d}/new', *options) as new:
        assert [ctl(new.kafka, 'consume', topic).strip() for topic in topics] == topics


@pytest.mark.parametrize(
    ('other', 'deletes', 'reason'), [('a_b', 'true', 'collides with topic'), ('a.b', 'false', 'delete.topic.enable')]
)
def test_a_refused_replacement_keeps_both_topics(d, other, deletes, reason):
    with Daemon(d, *UNDO) as b:
        create_with(b, 'a.b', b'old')
        hide(b, 'a.b')
        create_with(b, other, b'new')

    with Daemon(d, *UNDO, f'--delete-topic-enable={deletes}') as b:
        status, said = web.ask(b, 'POST /admin/deleted-topics/a.b/restore', KEY, {'replace': True})
        assert status >= 400 and reason in str(said), said
        assert deleted(b) == ['a.b'] and raw.Connection(b.kafka).read_all(other) == [b'new']
