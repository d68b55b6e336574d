"""A dialog changes only what it has shown, and the page says only what is so. In Chromium."""

import contextlib
import json
import re
import signal
import types

import pytest
from console import KEY, OPTIONS, Console

from lib import Daemon, links, raw, scheduled, security, until
from lib.browser import Browser, need_chromium
from lib.cluster import Cluster
from lib.secured import ask

need_chromium()
UNDO = [*OPTIONS, '--undo-ms', '86400000']
DAY_MS = 86400_000
CHANGED = 'has changed since the preview'
ARMED = '!document.querySelector("dialog .foot .main").disabled'
FOR_EVER = {'retention.ms': '-1'}


@pytest.fixture(scope='module')
def browser():
    with Browser() as one:
        yield one


@pytest.fixture
def c(d, browser):
    with Daemon(f'{d}/node', *UNDO) as b, Console(browser, b) as console:
        yield console


def write(c, topic, count, age_ms=0):
    if count:
        records = [{'key': str(n), 'value': 'v', 'timestamp': scheduled.now_ms() - age_ms} for n in range(count)]
        c.call(f'POST topics/{topic}/records', {'records': records})


def create(c, topic, count=0, config=None, age_ms=0):
    """Deletes a topic of this name first."""
    ask(c.broker, f'DELETE /admin/topics/{topic}?purge=true', KEY)
    c.call('POST topics', {'topic': topic, 'partitions': 1, 'config': config or {}}, 201)
    write(c, topic, count, age_ms)


def messages(c, topic):
    return c.call(f'GET topics/{topic}/deletion')['messages']


def opened(c, address, label, *preview, **values):
    c.go(address)
    c.press(label)
    c.fill(**values)
    c.page.until(ARMED)
    c.sees(*preview)


def refused(c, verb, *new_preview):
    c.press(verb, CHANGED, *new_preview)


def text(c):
    return c.page.run('document.body.innerText')


def commit(c, group, topic, offset):
    ask(c.broker, f'DELETE /admin/groups/{group}', KEY)
    raw.Connection(c.broker.kafka).commit(group, topic, offset)


# ---- the subject is created again beneath the dialog ----


def topic_dialogs(c, elsewhere):
    """`elsewhere` is a console for the same cluster."""
    create(elsewhere, 'inv', config={'retention.ms': str(DAY_MS)})
    opened(c, '#topic/inv', 'Change an option', 'No message is deleted at once', value='2d')
    create(elsewhere, 'inv', 500, FOR_EVER, 3 * DAY_MS)
    refused(c, 'Change', 'from no limit to 2 days', 'about 500 of 500 messages')
    c.looks_right('changed')
    c.press('Cancel')

    opened(c, '#topic/inv', 'Add partitions', 'from 1 to 2')
    create(elsewhere, 'inv', 2)
    refused(c, 'Add')
    assert len(c.call('GET topics/inv')['partitions']) == 1
    c.confirm('Add')

    for verb, count in ('Empty', 3), ('Delete', 4):
        opened(c, '#topic/inv', f'{verb} topic', confirm='inv')
        create(elsewhere, 'inv', count)
        refused(c, verb, f'{count} messages')
        assert messages(elsewhere, 'inv') == count and not c.ready()  # The name must be typed again.
        c.fill(confirm='inv')
        c.confirm(verb)
    c.call('GET topics/inv', status=404)


def test_topic_dialogs(c):
    topic_dialogs(c, c)


def test_a_limited_user(d, browser):
    options = '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS'
    with Daemon(d, *UNDO, *options) as b, Console(browser, b, None) as c:
        c.call('POST users', {'user': 'bob', 'password': 'secret'}, 201)
        right = {'principal': 'User:bob', 'resource': 'topic', 'name': 'inv', 'host': '127.0.0.1'}
        c.call('PATCH acls', {'add': [{**right, 'operation': one} for one in ('ALTER', 'ALTER_CONFIGS', 'DELETE')]})
        c.log_in('bob:secret')
        topic_dialogs(c, c)

        create(c, 'inv')
        opened(c, '#topic/inv', 'Delete topic', 'Scheduled messages that you may not see', confirm='inv')


def test_three_nodes_with_a_failover(d, browser):
    with contextlib.closing(Cluster(d, relayed=False, options=UNDO)) as cluster:
        cluster.start_all()
        nodes = {}
        for n in 1, 2, 3:
            with open(cluster.path(n, 'ready')) as f:
                nodes[n] = types.SimpleNamespace(addresses={'http': re.search(r'http=(\S+)', f.read())[1]})
        until(lambda: all(n['up'] for n in ask(nodes[1], 'GET /admin/status', KEY).body['nodes']))
        leader = ask(nodes[1], 'GET /admin/status', KEY).body['leader_id']
        here, there = (node for n, node in nodes.items() if n != leader)

        with Console(browser, here) as c, Console(browser, there) as elsewhere:
            topic_dialogs(c, elsewhere)
            elsewhere.call('POST topics', {'topic': 'inv', 'partitions': 1, 'replication_factor': 3}, 201)
            opened(c, '#topic/inv', 'Delete topic', '0 messages, for good', confirm='inv', purge='purge')

            cluster.kill(leader)
            until(lambda: ask(there, 'GET /admin/status', KEY).body['leader_id'] not in (leader, -1, None))
            until(lambda: ask(there, 'GET /admin/topics/inv/deletion', KEY).status == 200)
            write(elsewhere, 'inv', 5)
            refused(c, 'Delete', '5 messages')
            assert messages(elsewhere, 'inv') == 5
            trim_and_write(elsewhere, 'inv', 5)
            assert [one.call('GET topics/inv/deletion')['end_offset_sum'] for one in (c, elsewhere)] == [10, 10]
            c.confirm('Delete')
            c.call('GET topics/inv', status=404)


def test_a_deletion_that_has_become_worse(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Delete topic', 'It can be restored', confirm='inv')
    c.call('PATCH topics/inv', {'config': {'undo.ms': '0'}})
    refused(c, 'Delete', 'This cannot be undone')
    c.press('Cancel')

    create(c, 'inv')
    opened(c, '#topic/inv', 'Delete topic', '0 messages, for good', confirm='inv', purge='purge')
    write(c, 'inv', 1000)
    refused(c, 'Delete', '1,000 messages', 'is being written')
    assert messages(c, 'inv') == 1000
    write(c, 'inv', 1)
    c.confirm('Delete')
    c.call('GET topics/inv', status=404)


def trim_and_write(c, topic, count, age_ms=0):
    """Replaces all records of the topic by as many new ones."""
    assert messages(c, topic) == count
    end = c.call(f'GET topics/{topic}')['partitions'][0]['end']
    c.call(f'POST topics/{topic}/trim', {'offsets': [{'partition': 0, 'offset': end}]})
    write(c, topic, count, age_ms)


@pytest.mark.parametrize('verb', ['Delete', 'Replace', 'Change'])
def test_a_trim_hides_no_new_messages(c, verb):
    create(c, 'inv')
    deleted = c.call('DELETE topics/inv')['id']
    create(c, 'inv', 5, FOR_EVER, 3 * DAY_MS)
    address, label, values, words = {
        'Delete': ('#topic/inv', 'Delete topic', {'confirm': 'inv'}, 'is being written'),
        'Replace': ('#deleted', f'Restore inv {deleted}', {'confirm': 'inv'}, 'is being written'),
        'Change': ('#topic/inv', 'Change an option', {'value': '1d'}, 'That number grows'),
    }[verb]

    opened(c, address, label, '5 messages', **values)
    trim_and_write(c, 'inv', 5, 3 * DAY_MS)
    refused(c, verb, words)
    trim_and_write(c, 'inv', 5, 3 * DAY_MS)
    write(c, 'inv', 1, 3 * DAY_MS)
    c.confirm(verb)


def test_a_busy_topic_is_deleted_at_the_first_press(c):
    create(c, 'busy')
    c.go('#topic/busy')
    c.press('Delete topic', '0 messages')
    write(c, 'busy', 1)
    c.fill(confirm='busy')
    c.sees('is being written')
    write(c, 'busy', 1)
    c.confirm('Delete')
    c.call('GET topics/busy', status=404)


def test_another_option_changes_the_loss(c):
    create(c, 'inv', 300, {'cleanup.policy': 'compact'}, 2 * DAY_MS)
    opened(c, '#topic/inv', 'Change an option', 'No message is deleted', option='cleanup.policy', value='delete')
    c.call('PATCH topics/inv', {'config': {'retention.ms': '3600000'}})
    refused(c, 'Change', 'about 300 of 300 messages')
    assert c.call('GET topics/inv')['config']['cleanup.policy'] == 'compact'


def test_restore_and_purge(c):
    create(c, 'inv', 1)
    first = c.call('DELETE topics/inv')['id']
    opened(c, '#deleted', f'Restore inv {first}')
    create(c, 'inv')
    refused(c, 'Restore', 'a newer topic with 0 messages')

    c.fill(confirm='inv')
    c.page.until(ARMED)
    create(c, 'inv', 700)
    refused(c, 'Replace', 'a newer topic with 700 messages')
    assert messages(c, 'inv') == 700
    c.fill(confirm='inv')
    c.confirm('Replace')

    (second,) = (entry['id'] for entry in c.call('GET deleted-topics')['topics'])
    opened(c, '#deleted', f'Purge inv {second}', confirm='inv')
    c.call('DELETE deleted-topics/inv')
    c.call('DELETE topics/inv')
    c.press('Purge', 'no such deleted topic')
    assert [entry['id'] for entry in c.call('GET deleted-topics')['topics']] == [first]


def test_sending_dialogs(c):
    create(c, 'inv', 1)
    opened(c, '#topic/inv', 'Send a message', value='v')
    create(c, 'inv', 1)
    refused(c, 'Send')
    assert messages(c, 'inv') == 1
    c.press('Cancel')

    create(c, 'copy')
    c.go('#?in=inv')
    c.page.run('import("./_page/produce.js").then(m => m.replayHits())')
    c.fill(topic='copy')
    c.page.until(ARMED)
    create(c, 'copy')
    refused(c, 'Send')
    assert messages(c, 'copy') == 0


def test_group_dialogs(c):
    create(c, 'inv', 9)
    for offset, (label, verb, values) in enumerate(
        [('Reset offsets', 'Reset', {'to': 'end'}), ('Delete group', 'Delete', {})], 2
    ):
        commit(c, 'g', 'inv', 1)
        opened(c, '#group/g', label, **values)
        commit(c, 'g', 'inv', offset)
        refused(c, verb)
        assert c.call('GET groups/g')['partitions'][0]['offset'] == offset
        c.press('Cancel')

    c.page.run('import("./_page/group_actions.js").then(m => m.skipMessage("g", "inv/0/3"))')
    c.page.until(ARMED)
    create(c, 'inv', 9)
    commit(c, 'g', 'inv', 3)
    refused(c, 'Skip')
    assert c.call('GET groups/g')['partitions'][0]['offset'] == 3


def test_a_groups_deletion_names_the_hidden_offsets(d, browser):
    options = '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS'
    with Daemon(d, *UNDO, *options) as b, Console(browser, b, None) as c:
        c.call('POST users', {'user': 'bob', 'password': 'secret'}, 201)
        right = {'principal': 'User:bob', 'name': 'mine', 'operation': 'ALL'}
        c.call('PATCH acls', {'add': [{**right, 'resource': one} for one in ('topic', 'group')]})
        for topic in 'mine', 'theirs':
            create(c, topic, 1)
            raw.Connection(b.kafka).commit('mine', topic, 1)

        c.log_in('bob:secret')
        opened(c, '#group/mine', 'Delete group', 'in 1 partition', 'topics that you may not see are deleted too')


def test_user_dialogs(c):
    def add():
        ask(c.broker, 'DELETE /admin/users/ann', KEY)
        c.call('POST users', {'user': 'ann', 'password': 'theirs'}, 201)
        return c.call('GET users?user=ann')

    opened(c, '#users', 'Add a user', 'but not on this page', user='team:ann', password='mine')
    c.fill(user='ann')
    c.sees('and on this page')
    c.page.until(ARMED)
    theirs = add()
    refused(c, 'Save', 'exists already', 'the old one stops working')
    assert c.call('GET users?user=ann') == theirs
    c.press('Cancel')

    for label, verb, values in ('Password', 'Save', {'password': 'mine'}), ('Delete user', 'Delete', {}):
        opened(c, '#users', label, **values)
        theirs = add()
        refused(c, verb)
        assert c.call('GET users?user=ann') == theirs
        c.press('Cancel')

    opened(c, '#users', 'Limits', producer_byte_rate='5 MB')
    c.call('PATCH quotas', {'user': 'ann', 'consumer_byte_rate': 7000})
    refused(c, 'Save', 'Until now: Consumes up to 7.0 kB')
    c.confirm('Save')
    assert c.call('GET quotas?user=ann')['quotas'] == [{'user': 'ann', 'producer_byte_rate': 5000000}]


def test_schema_dialogs(c):
    def register(schema):
        for query in '', '?permanent=true':
            ask(c.broker, f'DELETE /registry/subjects/s{query}', KEY)
        assert ask(c.broker, 'POST /registry/subjects/s/versions', KEY, {'schema': schema}).status == 200

    for label, verb, values in (
        ('New version', 'Register', {'schema': '"double"'}),
        ('Compatibility', 'Save', {'level': 'NONE'}),
        ('Delete', 'Delete', {}),
        ('Delete', 'Delete', {'which': 'all'}),
    ):
        register('"int"')
        opened(c, '#schema/s', label, **values)
        register('"long"')
        refused(c, verb)
        assert ask(c.broker, 'GET /registry/subjects/s/versions', KEY).body == b'[1]'
        c.confirm(verb)


def test_a_further_version_is_no_other_subject(c):
    def register(schema):
        assert ask(c.broker, 'POST /registry/subjects/s/versions', KEY, {'schema': schema}).status == 200

    register('"int"')
    opened(c, '#schema/s', 'Delete', '1 version will', which='all')
    register('"long"')
    refused(c, 'Delete', '2 versions will')
    assert 'another one has its name' not in text(c)


def test_view_dialogs(c):
    def sql(query):
        return ask(c.broker, 'POST /_sql', KEY, {'query': query}).status

    def paused_view():
        sql('DROP MATERIALIZED VIEW v')
        assert sql('CREATE MATERIALIZED VIEW v AS SELECT _key AS k FROM inv') == 200
        assert sql('ALTER MATERIALIZED VIEW v PAUSE') == 200

    create(c, 'inv', 1)
    c.go('#topic/inv', 'Change an option')
    for verb, values in ('Resume', {}), ('Skip', {}), ('Drop', {'confirm': 'v'}):
        paused_view()
        c.page.run(f'import("./_page/topic_actions.js").then(m => m.changeView("v", "{verb}"))')
        c.fill(**values)
        c.page.until(ARMED)
        paused_view()
        refused(c, verb)
        assert any(o['name'] == 'view.paused' for o in c.call('GET topics/v/options')['options'])
        c.press('Cancel')


def test_the_link_dialog(d, browser):
    with links.other_side(f'{d}/other') as other:
        link = f'--link-old-bootstrap-servers={other.kafka}'
        with Daemon(f'{d}/node', *OPTIONS, link, '--link-old-follow=a') as b, Console(browser, b) as c:
            opened(c, '#links', 'Pause old', 'It follows a')
            c.call('PATCH links/old', {'options': {'follow': 'b'}})
            refused(c, 'Pause', 'It follows b')
            assert not c.call('GET links/old')['links'][0].get('paused')
            c.confirm('Pause')


# ---- scheduled messages ----


def schedule(c, *keys):
    """Creates the scheduling topic anew. Its name does not follow the target's."""
    create(c, 'later', config={'schedule.target': 'mail'})
    due = scheduled.now_ms() + DAY_MS
    jobs = [scheduled.Job(due + n, b'value of ' + (key or b'none'), key) for n, key in enumerate(keys)]
    with contextlib.closing(raw.Connection(c.broker.kafka)) as connection:
        scheduled.send(connection, *jobs, topic='later')


def waiting(c):
    return c.call('GET topics/later/schedule?limit=0')['waiting']


@pytest.mark.parametrize('key', [b'cart-7', None, b'\xff'])
def test_a_cancel_hits_only_the_shown_message(c, key):
    create(c, 'mail')
    schedule(c, key)
    opened(c, '#topic/mail', 'Cancel offset 0', *(['with the key cart-7', 'value of cart-7'] * (key == b'cart-7')))
    schedule(c, b'another')
    refused(c, 'Cancel the message', 'does not wait any more')
    assert waiting(c) == 1 and not c.ready()


def test_a_cancel_spares_a_replacement(c):
    create(c, 'mail')
    schedule(c, b'cart-7')
    opened(c, '#topic/mail', 'Cancel offset 0', 'value of cart-7')
    with contextlib.closing(raw.Connection(c.broker.kafka)) as connection:
        scheduled.send(
            connection, scheduled.Job(scheduled.now_ms() + DAY_MS, b'the new value', b'cart-7'), topic='later'
        )

    refused(c, 'Cancel the message', 'a newer message', 'the new value')
    assert waiting(c) == 1
    c.confirm('Cancel the message')
    assert waiting(c) == 0


def test_sending_to_a_scheduling_topic_names_the_delivery_and_the_replacement(c):
    said = 'mail gets it at once', 'replaces a waiting message with the same key'
    create(c, 'mail')
    create(c, 'inv', 1)
    schedule(c, b'cart-7')
    opened(c, '#?in=inv', 'Send these to a topic', *said, topic='later')
    c.press('Cancel')
    opened(c, '#topic/later', 'Send a message', *said, value='v')
    c.press('Cancel')

    opened(c, '#/later/0/0?in=later', 'Edit and send again', *said)
    assert 'The original stays' not in text(c)
    c.confirm('Send')
    until(lambda: messages(c, 'mail') == 1 and waiting(c) == 0)


def test_no_delivery_is_promised_to_a_deleted_topic(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Send a message', value='v')
    c.call('DELETE topics/inv')
    refused(c, 'Send', 'There is no topic inv')
    assert not c.ready()


def test_scheduled_messages_have_pages_and_a_lookup(c):
    create(c, 'mail')
    schedule(c, *(b'k%02d' % n for n in range(25)))
    c.go('#topic/mail', '25 messages wait in later for mail', 'value of k09')
    assert 'k10' not in text(c)
    c.press('Later', 'value of k19')
    c.press('Later', 'value of k24')
    c.looks_right('scheduled-pages')
    c.press('Earlier', 'value of k10')

    c.page.run('document.querySelector("[aria-label=\'Find a key\']").focus()')
    c.page.type('k23')
    c.sees('value of k23', 'waiting')
    c.press('Cancel offset 23')
    c.confirm('Cancel the message', 'with the key k23')
    assert waiting(c) == 24
    c.sees('24 messages wait')
    c.page.run('document.querySelector("[aria-label=\'Find a key\']").focus()')
    c.page.type('k23')
    c.sees('No message with this key waits')


def test_a_creation_and_a_restore_name_the_deliveries(c):
    create(c, 'mail')
    schedule(c, b'a')
    mail = c.call('DELETE topics/mail')['id']
    opened(c, '#deleted', 'New topic', 'wait in later are then delivered', topic='mail')
    c.press('Cancel')
    opened(c, '#deleted', f'Restore mail {mail}', 'wait in later are then delivered')
    c.confirm('Restore')

    later = c.call('DELETE topics/later')['id']
    opened(c, '#deleted', f'Restore later {later}', 'wait in this scheduling topic are then delivered')
    c.confirm('Restore')
    assert waiting(c) == 1


def test_a_deletion_counts_the_scheduled_messages(c):
    create(c, 'mail')
    schedule(c, b'a', b'b')
    for topic in 'mail', 'later':
        opened(c, f'#topic/{topic}', 'Delete topic', '2 scheduled messages wait in later', confirm=topic)
        c.press('Cancel')
    assert 'Empty topic' not in text(c)

    opened(c, '#topic/mail', 'Delete topic', confirm='mail')
    schedule(c, b'a', b'b', b'c')
    refused(c, 'Delete', '3 scheduled messages wait')
    c.press('Cancel')

    schedule(c, b'a')
    opened(c, '#topic/later', 'Delete topic', '1 scheduled message waits in later. It is deleted', confirm='later')
    c.press('Cancel')

    c.page.call('Network.setBlockedURLs', urls=['*/schedule?*'])
    opened(c, '#topic/mail', 'Delete topic', 'not known how many scheduled messages wait in later', confirm='mail')
    assert 'wait in mail' not in text(c)


def test_the_log_of_a_scheduling_topic_is_not_its_waiting_messages(c):
    create(c, 'mail', 1)
    schedule(c, b'a', b'b')
    c.call('POST topics/later/schedule/cancel', {'key': 'a'})
    for topics in 'later', 'mail,later':
        c.go(f'#?in={topics}', 'value of a', 'the log of scheduling topic later, with cancelled')
        c.press('Send these to a topic')
        c.fill(topic='mail')
        c.sees('its hits cannot be sent', 'Details lists the scheduled messages')
        assert not c.ready()
        c.press('Cancel')


def test_a_double_tap_does_not_confirm(c):
    create(c, 'mail')
    schedule(c, None)
    c.go('#topic/mail', 'value of none')
    armed_after_ms = c.page.run("""new Promise(done => {
        const began = Date.now();
        document.querySelector("[aria-label='Cancel offset 0']").click();
        const timer = setInterval(() => document.querySelector("dialog .foot .main").disabled
            || (clearInterval(timer), done(Date.now() - began)), 5);
    })""")
    assert armed_after_ms >= 480 and waiting(c) == 1


# ---- a node that hangs, and responses that are lost ----


@contextlib.contextmanager
def stalled(c):
    c.broker.send(signal.SIGSTOP)
    try:
        yield
    finally:
        c.broker.send(signal.SIGCONT)


@pytest.mark.parametrize(
    'label, verb, values, outcome, left',
    [
        ('Empty topic', 'Empty', {'confirm': 'inv'}, 'Empty inv: Emptied inv', 0),
        ('Send a message', 'Send', {'value': 'v'}, 'Send a message: Sent', 3),
    ],
)
def test_a_closed_dialog_shows_its_outcome(c, label, verb, values, outcome, left):
    create(c, 'inv', 2)
    opened(c, '#topic/inv', label, **values)
    with stalled(c):
        c.press(verb, 'This is running')
        c.page.key('Escape')
        c.sees('is still running')
    c.sees(outcome)
    assert messages(c, 'inv') == left and 'is still running' not in text(c)


def test_a_hung_node_is_not_well(c):
    c.go('#node', 'All is well')
    with stalled(c):
        c.page.until('document.body.innerText.includes("The node has not answered since")', 20)
        assert 'all is well' not in text(c).lower() and 'all well' not in text(c)
    c.sees('All is well')


def test_a_lost_response_stores_no_second_message(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Send a message', value='v')
    c.lose_one_response('/records')
    c.press('Send', 'may still have had its effect')
    c.confirm('Send')
    assert messages(c, 'inv') == 1


def press_without_response(c, verb, part):
    c.page.until(ARMED)
    c.lose_one_response(part)
    c.press(verb, 'may still have had its effect')


def ends_with(c, outcome):
    c.page.until('!document.querySelector("dialog")')
    assert c.page.run('document.querySelector("#note").textContent').startswith(outcome)


def open_deleted(c, verb):
    create(c, 'inv', 2)
    topic_id = c.call('DELETE topics/inv')['id']
    c.go('#deleted')
    c.press(f'{verb} inv {topic_id}')


@pytest.mark.parametrize('has_successor', [False, True])
@pytest.mark.parametrize(
    'purge, outcome', [('', 'Deleted inv. It can be restored until'), ('purge', 'Deleted inv for good')]
)
def test_a_deletion_tells_its_outcome_after_a_lost_response(c, purge, outcome, has_successor):
    create(c, 'inv', 2)
    opened(c, '#topic/inv', 'Delete topic', confirm='inv', purge=purge)
    press_without_response(c, 'Delete', '&purge=')
    if has_successor:
        create(c, 'inv', 3)

    c.press('Delete')
    ends_with(c, outcome)
    assert not has_successor or messages(c, 'inv') == 3


@pytest.mark.parametrize('edits', [False, True])
def test_a_restore_tells_its_outcome_after_a_lost_response(c, edits):
    open_deleted(c, 'Restore')
    press_without_response(c, 'Restore', '/restore')
    if edits:
        c.fill(skips='accept')
    else:
        c.press('Restore')
    ends_with(c, 'Restored inv')
    assert messages(c, 'inv') == 2


def test_a_purge_tells_its_outcome_after_a_lost_response(c):
    open_deleted(c, 'Purge')
    c.fill(confirm='inv')
    press_without_response(c, 'Purge', '?id=')
    c.press('Purge')
    ends_with(c, 'Purged inv')


def test_a_lost_purge_of_a_restored_topic_is_no_success(c):
    open_deleted(c, 'Purge')
    c.fill(confirm='inv')
    c.call('POST deleted-topics/inv/restore', {})
    press_without_response(c, 'Purge', '?id=')
    c.press('Purge', 'no such deleted topic')
    assert messages(c, 'inv') == 2


def test_another_dialog_names_its_earlier_try(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Add partitions')
    press_without_response(c, 'Add', '?id=')
    c.press('Add', 'Your earlier try may have made this change', 'It has 2')


@pytest.mark.parametrize('first, second', [('', 0), ('', 1), (0, 1), (1, '')])
def test_another_partition_after_a_lost_response_stores_no_second_message(c, first, second):
    c.call('POST topics', {'topic': 'inv', 'partitions': 2}, 201)
    opened(c, '#topic/inv', 'Send a message', value='v', partition=first)
    c.lose_one_response('/records')
    c.press('Send', 'may still have had its effect')

    c.fill(value='w')
    c.sees('This is another one')
    c.fill(value='v', partition=second)
    c.confirm('Send', 'the partition stays that of the earlier try')
    assert messages(c, 'inv') == 1


def test_a_refused_partition_can_be_corrected(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Send a message', value='v', partition=7)
    c.press('Send')
    c.page.until('document.querySelector("dialog .problem").textContent')
    c.fill(partition=0)
    c.confirm('Send', 'partition 0')
    assert messages(c, 'inv') == 1


@pytest.mark.parametrize(
    'first, edits, stored',
    [
        (9, [{'limit': 8}], 5),
        (9, [{'topic': 'inv'}, {'topic': 'copy'}], 5),
        (2, [{'limit': 9}], 5),
        (4, [{'limit': 1}], 4),
    ],
)
def test_an_edit_after_a_lost_response_stores_no_hit_twice(c, first, edits, stored):
    create(c, 'inv', 5)
    create(c, 'copy')
    opened(c, '#?in=inv', 'Send these to a topic', topic='copy', limit=first)
    c.lose_one_response('/records')
    c.press('Send', 'may have arrived')
    for edit in edits:
        c.fill(**edit)
        c.page.until(ARMED)

    c.confirm('Send', 'may be there already')
    keys = [record['key'] for record in c.records('copy')]
    assert len(keys) == len(set(keys)) == stored


def test_a_failed_lookup_leaves_no_doubt_and_no_trace(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Send a message', value='v')
    for blocked in '*/registry/*', '*':
        c.page.call('Network.setBlockedURLs', urls=[blocked])
        c.fill(value=blocked)
        c.sees('The node does not answer')
        assert 'may still' not in text(c)
        c.page.call('Network.setBlockedURLs', urls=[])
        c.page.until(f'!document.querySelector("dialog").innerText.includes("does not answer") && {ARMED}')


# ---- words, units and names ----


def saved_file(c, label):
    c.page.run('window.file = null; URL.createObjectURL = blob => (window.file = blob, "data:,")')
    c.press(label)
    c.page.until('window.file')
    return c.page.run('file.text()')


def run_sql(c, statement, *texts):
    c.go('#sql')
    c.page.until(f'document.querySelector(".sql textarea").value = {json.dumps(statement)}')
    c.press('Run', *texts)


@pytest.mark.parametrize('start', ['', '-- mine\n', '/* mine */ '])
def test_the_csv_file_has_the_tables_values(c, start):
    create(c, 'inv', 5)
    run_sql(c, f"{start}SELECT count(*) AS n, '=1' AS f, NULL AS z FROM inv", '1 row')
    write(c, 'inv', 7)
    assert saved_file(c, 'Save as CSV') == '"n","f","z"\r\n"5","\'=1",\r\n'


def test_the_warnings_of_a_file_stay_with_its_table(c):
    create(c, 'inv', 12000)
    run_sql(c, 'SELECT \'-5\' AS "é" FROM inv', 'The first')
    assert saved_file(c, 'Run again and save all rows').count('\n') == 12001
    c.sees('The file is newer than this table')
    assert '\\' not in text(c)
    c.go('#topic/inv', 'Change an option')
    assert 'newer than' not in text(c) and not c.page.run('document.querySelector(".notice")')


def test_one_byte_is_singular(c):
    create(c, 'inv')
    opened(c, '#topic/inv', 'Send a message', 'of 1 byte goes', value='v')


def test_durations_are_exact(c):
    create(c, 'inv', config={'retention.ms': str(60 * 3600_000)})
    opened(c, '#topic/inv', 'Change an option', 'from 2 days 12 hours to 30 ms', 'Days are written 30d', value='30')
    c.fill(value='6M')
    c.sees('M may mean minutes or months')
    c.press('Cancel')

    c.press('New topic')
    c.fill(topic='brief', retention='0')
    c.sees('Messages are deleted at once')


def test_wrong_input_is_refused(c):
    create(c, 'inv', 1)
    commit(c, 'g', 'inv', 1)
    opened(c, '#group/g', 'Reset offsets', to='2024-02-29')
    for day in '2026-02-31', '2026-04-31 10:00', '2026-13-01':
        c.fill(to=day)
        c.sees(f'There is no day {day[:10]}')
        assert not c.ready()

    opened(c, '#topic/inv', 'Send a message', value='v')
    for line in 'trace: abc', 'trace:abc', 'trace: a=b':
        c.fill(headers=line)
        c.sees(f'not as “{line}”')
    c.fill(headers='ns:trace=abc\n"odd: name"')
    c.confirm('Send')
    assert c.records('inv')[-1]['headers'] == {'ns:trace': 'abc', 'odd: name': None}


def test_names_with_another_meaning(c):
    names = '_all', '_page', '_documents', '_sql', '_topics', 'admin', 'registry', 'health', 'plain'
    for name in names:
        c.send(name, f'only in {name}')
    for name in names:
        c.go(f'#?in={name}', f'only in {name}')
        assert len(c.rows()) == 1, name

    raw.Connection(c.broker.kafka).commit('..', 'plain', 0)
    c.go('#group/..', 'a consumer group of 0 members', 'plain')
    c.press('Delete group', 'Use the command line')
