"""Programs in which gevent or eventlet has replaced the threads."""

import pytest
from conftest import SMALL, run

PATCHES = {
    'gevent': 'from gevent import monkey; monkey.patch_all()',
    'eventlet': 'import eventlet; eventlet.monkey_patch()',
}
pytestmark = pytest.mark.parametrize('name', PATCHES)


@pytest.mark.parametrize('first', ['', 'import chronik'])
def test_greenlets_take_turns(name, first):
    program = f"""{first}
{PATCHES[name]}
import os, sys, threading, time, chronik
sys.stderr = sys.stdout
kinds, got = [], []
def read(consumer):
    got.extend(record.value for record in consumer)
def work(worker):
    for job in worker:
        with job:
            got.append(job.record.value)

with chronik.Node('data', on_event=lambda event: kinds.append(event.kind), log_level='error', **{SMALL}) as node:
    node.create_topic('t')
    threads = [threading.Thread(target=read, args=[node.consumer('t')]), threading.Thread(target=work, args=[node.worker('w', 't')])]
    if not (child := os.fork()):
        time.sleep(0.2)
        node.close()
        time.sleep(0.1)
        sys.stdout.flush()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0

    for thread in threads:
        thread.start()
    node.produce('t', b'x')
    while len(got) < 2:
        time.sleep(0.01)

    with chronik.Node('host', shared=False, log_level='error', **{SMALL}) as host, chronik.Machine(host, 'm', got.append, got.append) as machine:
        machine.propose(b'y').result()
    node.backup('copy')
    print(got, node.sql('SELECT count(*) FROM t').rows)
for thread in threads:
    thread.join()
print(kinds[-1])
left_open = chronik.Node('copy', log_level='error')
"""
    assert run(program) == "[b'x', b'x', b'y'] [(1,)]\nstopped\n"


def test_a_late_patch_is_refused_by_name(name):
    program = f"""import chronik
with chronik.Node('data') as node:
    {PATCHES[name]}
    node.produce('t', b'x')
    try:
        next(iter(node.consumer('t')))
    except RuntimeError as error:
        print(error)
"""
    assert run(program).startswith(f'{name} has patched')


def test_a_thread_of_the_system_is_refused_by_name(name):
    pools = {
        'gevent': 'import gevent; gevent.get_hub().threadpool.apply',
        'eventlet': 'from eventlet import tpool; tpool.execute',
    }
    program = f"""{PATCHES[name]}
import chronik
def read():
    node.produce('t', b'x')
    try:
        next(iter(node.consumer('t')))
    except RuntimeError as error:
        print(error)
with chronik.Node('data') as node:
    {pools[name]}(read)
"""
    assert run(program).startswith(f'under {name}')
