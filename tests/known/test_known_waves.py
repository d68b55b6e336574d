"""Known issues of a migration in waves."""

from lib import Daemon, links, until
from lib.known import known
from lib.web import ask


@known('all subjects are in one topic, which is promoted as a whole')
def test_a_promoted_topic_keeps_its_subject(d):
    def subjects():
        return ask(new, 'GET /registry/subjects', link.headers)[1]

    with (
        links.other_side(f'{d}/old', '--admin-api-key', links.KEY) as old,
        Daemon(f'{d}/new', *links.flags('old', old.kafka, follow='first')) as new,
    ):
        link, schema = links.Link(new, 'old'), {'schema': '"int"'}
        ask(old, 'POST /registry/subjects/first-value/versions', link.headers, schema)
        links.fill(old, 'first', 1)
        link.reaches('following', 'first')
        until(lambda: 'first-value' in subjects())
        until(lambda: link.command('promote', 'first,!_schemas', force=True)['done'])

        ask(old, 'DELETE /registry/subjects/first-value', link.headers)
        ask(old, 'POST /registry/subjects/later/versions', link.headers, schema)
        until(lambda: 'later' in subjects())
        assert 'first-value' in subjects()
