"""Exports and copies of generated records are exact, by the console's buttons and by its commands. In Chromium."""

import base64
import csv
import json
import pathlib
import random
import subprocess
import time

import pytest
from console import KEY, OPTIONS, Console

from lib import Daemon, manual, until
from lib.browser import Browser, need_chromium
from lib.ctl import ctl, environment
from lib.secured import RIGHTS, ask

need_chromium()

NUMBERS = ['10.50', '1.123456789012345678', '-0.10', '9007199254740993', '-1e-7']
TEXTS = ['', 'a, b', '=1+1', "'=1+1", 'ü\u200b😀', '"\\\r\n\0', '5', 'null']


@pytest.fixture(scope='module')
def browser():
    with Browser() as started:
        yield started


@pytest.fixture
def c(browser, d):
    with Daemon(f'{d}/data', *OPTIONS) as b, Console(browser, b) as console:
        browser.call(
            'Browser.setDownloadBehavior', behavior='allow', downloadPath=d, browserContextId=console.page.context
        )
        yield console


def coded(data):
    return base64.b64encode(data).decode()


def generated(rng):
    """Its timestamp is out of order, and often equals another."""
    items = [rng.choice(['{}', f'{{"n":{rng.choice(NUMBERS)}}}']) for _ in range(rng.randrange(4))]
    cart = f'{{"text":{json.dumps(rng.choice(TEXTS))},"items":[{",".join(items)}]}}'
    windowed = b'\xff' * 36 + rng.randbytes(8)
    values = [{'value': cart}] * 4 + [{'value': None}, {'value': rng.choice(TEXTS)}, {'value_base64': coded(windowed)}]
    headers = [[name, rng.choice([None, 'x', '', {'base64': '/w=='}])] for name in 'zza' if rng.random() < 0.5]
    return {
        **rng.choice([{'key': None}, {'key': rng.choice(TEXTS)}, {'key_base64': coded(windowed)}]),
        **rng.choice(values),
        'headers': headers,
        'timestamp': int(time.time() - 60) * 1000 + rng.randrange(50),
    }


def fill(c):
    """Returns each partition's records."""
    rng = random.Random(1)
    partitions = [[generated(rng) for _ in range(50)] for _ in range(3)]
    c.call('POST topics', {'topic': 't', 'partitions': 3}, 201)
    for partition, records in enumerate(partitions):
        c.call('POST topics/t/records', {'records': records, 'partition': partition})
    c.go('#?in=t', '150 messages')
    return partitions


def content(record):
    return {name: value for name, value in record.items() if name.startswith(('key', 'value', 'headers'))}


def stored(c, topic):
    return [content(r) for r in ask(c.broker, f'GET /_topics/{topic}/records?raw=true', KEY).body['records']]


def shown_command(c):
    c.page.until('!document.querySelector("dialog .foot .main").disabled')
    return c.page.run('document.querySelector(".command")?.textContent')


def run(command, folder):
    env = environment('', CHRONIK_ADMIN_API_KEY='key')
    subprocess.run(['bash', '-eo', 'pipefail', '-c', command], cwd=folder, env=env, timeout=120, check=True)


def saved(c, path):
    c.confirm('Save')
    until(lambda: pathlib.Path(path).stat().st_size)
    return pathlib.Path(path)


def lines_of(path):
    return [json.loads(line) for line in path.read_bytes().splitlines()]


def test_json_lines_and_copies(c, d):
    partitions = fill(c)
    for limit in 70, 150:
        c.press('Export')
        c.fill(limit=limit)
        command, path = shown_command(c), saved(c, f'{d}/t.jsonl')
        exported = lines_of(path)
        run(command, d)
        assert lines_of(path) == exported and len(exported) == limit
        if limit == 150:
            c.call('POST topics', {'topic': 'file', 'partitions': 1}, 201)
            ctl(c.broker.kafka, 'produce', 'file', '--json', given=path.read_bytes())
        path.unlink()

    for partition, records in enumerate(partitions):
        assert [content(r) for r in exported if r['partition'] == partition] == list(map(content, records))

    for topic, c.by_command in ('button', False), ('command', True):
        c.call('POST topics', {'topic': topic, 'partitions': 1}, 201)
        c.go('#?in=t', '150 messages')
        c.press('Send these to a topic')
        c.fill(topic=topic)
        c.confirm('Send', f'go to {topic}')
    assert stored(c, 'button') == stored(c, 'command') == stored(c, 'file') == list(map(content, exported))


def test_csv(c, d):
    partitions = fill(c)
    c.press('Export')
    c.fill(format='csv')
    with saved(c, f'{d}/t.csv').open(encoding='utf-8-sig', newline='') as f:
        rows = list(csv.DictReader(f))

    assert len(rows) == 150 and list(rows[0])[-3:] == ['value', 'items.n[]', '_record']
    for partition, records in enumerate(partitions):
        for row, record in zip((r for r in rows if r['partition'] == str(partition)), records, strict=True):
            assert json.loads(row['_record']) == content(record)
            if 'key_base64' in record:
                assert coded(bytes.fromhex(row['key'])) == record['key_base64']
            if row['items.n']:
                items = json.loads(record['value'], parse_float=str)['items']
                cells = json.loads(row['items.n[]'], parse_float=str)
                assert cells + [None] * (len(items) - len(cells)) == [item.get('n') for item in items]


def test_no_command_is_shown_that_would_differ(c):
    c.send('t', 1, headers=[['a', '1'], ['b', '2'], ['a', '3']])
    c.send('u', 1)
    for source, target, has_command in ('t', 'u', False), ('u', 't', True):
        c.go(f'#?in={source}', '1 message')
        c.press('Send these to a topic')
        c.fill(topic=target)
        assert bool(shown_command(c)) == has_command
        c.fill(topic='absent')
        c.sees('There is no topic absent')
        assert not c.ready() and not c.page.run('document.querySelector(".command")')
        c.press('Cancel')


def test_a_command_empties_only_the_previewed_messages(c, d):
    c.send('-y', 'old')
    c.go('#topic/-y')
    c.press('Empty topic')
    c.fill(confirm='-y')
    command = shown_command(c)
    c.send('-y', 'new')
    run(command.replace(' -b ', ' --yes -b '), d)
    assert [r['value'] for r in stored(c, '-y')] == ['"new"']


def test_a_long_value_is_copied_whole(c):
    c.send('t', 'x' * 300_000)
    c.go('#/t/0/0', 'Show more')
    c.page.run(
        'navigator.clipboard.writeText = async text => { window.copied = text; }; document.querySelector(".menu").open = true'
    )
    c.press('Value')
    c.page.until('window.copied')
    assert c.page.run('copied.length') == 300_002


def test_the_sql_table_keeps_digits(c):
    c.send('t', *(f'{{"n":{n}}}'.encode() for n in NUMBERS[:4]))
    c.go('#sql/select n from t', '4 rows')
    assert c.page.run('[...document.querySelectorAll("main td")].map(cell => cell.innerText)') == NUMBERS[:4]


def test_the_warning_of_a_change_stays_until_it_is_dismissed(browser, d):
    with Daemon(d, *OPTIONS, *RIGHTS) as b, Console(browser, b) as c:
        c.go('#users')
        c.press('Add a right')
        c.fill(user='bob', pattern='a*b')
        c.confirm('Add')
        c.go('#overview', 'matches only itself')
        c.press('Dismiss')
        c.page.until('!document.querySelector(".notice")')


def test_each_view_of_hits_shows_the_notes_of_its_search(c):
    c.send('t', 1)
    c.page.run("""const real = fetch;
        window.fetch = async (path, how) => {
          const response = await real(path, how);
          if (!response.ok || !path.endsWith('_search')) return response;
          const answer = await response.json();
          return Response.json({ ...answer, _chronik: { ...answer._chronik, notes: ['Mind this'] } });
        }""")
    c.go('#?in=t', 'latest arrival first', 'Mind this')
    for dialog in 'Export', 'Send these to a topic':
        c.press(dialog, 'Cancel', 'Mind this')
        c.press('Cancel')
    c.press('Live', 'in the last second', 'Mind this')


def test_a_nodes_note_is_shown_and_is_no_problem(c):
    note = {'code': 'upgrade-due', 'severity': 'note', 'since_ms': 0, 'cause': 'its cause', 'remedy': 'its remedy'}
    status = {**c.call('GET status'), 'problems': [], 'notes': [note]}
    c.page.run(f"""const real = fetch;
        window.fetch = async (path, how) =>
          path.startsWith('admin/status') ? Response.json({json.dumps(status)}) : real(path, how)""")
    c.go('#node', 'All is well.', 'upgrade-due', 'its cause', 'its remedy')


def test_the_manuals_stream_outlives_a_restore(browser, d):
    (recipe,) = (block for block in manual.examples('chronik-http.7') if 'function follow(' in block)
    with Daemon(d) as b:
        key = {'X-API-Key': pathlib.Path(f'{d}/admin.key').read_text().strip()}
        page = browser.page()

        def produce(value):
            assert ask(b, 'POST /_topics/t/records', key, value).status == 200

        def delete():
            assert ask(b, 'DELETE /admin/topics/t', key).status == 200
            page.until(f'sources.length > {page.run("sources.length")}')

        produce('old')
        page.open(f'http://{b.addresses["http"]}/health')
        page.run(f"""var got = [], sources = [];
            EventSource = class extends EventSource {{ constructor(url) {{ super(url); sources.push(this); }} }};
            {recipe}; follow('/_topics/t/records', 'end', record => got.push(record.value))""")
        page.until('sources[0].readyState === EventSource.OPEN')

        delete()
        assert ask(b, 'POST /admin/deleted-topics/t/restore', key, {}).status == 200
        produce('restored')
        page.until('got.length')

        delete()
        produce('replaced')
        page.until('got.includes("replaced")')
        assert page.run('got') == ['restored', 'replaced']
        page.close()
