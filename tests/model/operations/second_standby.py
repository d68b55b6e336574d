"""A further standby with default options follows for one step, while the source or the link's user has fewer guards or rights."""

from interfaces.kafka import ALLOW
from sites import read_topics
from steps import TOPICS, operation
from verdicts import given

from .linking import NAME, Link, connect, settle
from .restarts import restart
from .risks import LOSES_TOPICS, leaks, uncounted

NO_AUTHORIZER = {'authorizer.class.name': ''}


def second_link(s, user='admin', **setup):
    proxy, options = connect(s, s)
    other = s.open_other(options | {f'link.{NAME}.sasl.username': user, f'link.{NAME}.follow': '*'}, **setup)
    return Link(s, other, other, proxy)


def complaints(s, link, due):
    """due: the topics that must have a mirror."""
    status, topics = link.status(), read_topics(s).keys()
    current = {row['topic'] for row in status['partitions'] if row['lag'] == 0}
    if due - current:
        yield 'lag', 'a copy does not catch up', due - current

    for leak in leaks(s, link.other, status):
        yield 'leak', 'a user reads more than at the source', leak
    for topic in topics - {row['topic'] for row in status['partitions']}:
        yield from uncounted(status, LOSES_TOPICS, topic)


def end(link):
    link.proxy.down()
    link.other.brokers.stop('kill')


@operation('following', weight=1, logins=(False, True))
def follow_without_authorizer(s, logins):
    """The source has only logins at first, and then gets its authorizer. logins: whether the standby has them too."""
    given(s.brokers.acls and not s.model.view and any(t.visible() for t in s.model.topics.values()))
    options, due = s.brokers.changed, set(s.model.topics)

    restart(s, 'stop', options | NO_AUTHORIZER)
    link = second_link(s, users=logins, store=False)
    if logins:  # its own rules let everyone read, as the source's do so far
        link.other.admin('kafka').set_grant('*', True)
    settle(s, lambda: complaints(s, link, due), link)

    restart(s, 'stop', options)
    settle(s, lambda: complaints(s, link, due), link)
    end(link)


@operation('following', weight=1, topic=(*TOPICS, None))
def follow_with_few_rights(s, topic):
    """The link's user may read one topic, or none."""

    def set_rights(exist):
        for right in ('READ', 'DESCRIBE_CONFIGS') if topic else ():
            s.wait(lambda: api.set_acl('dave', ALLOW, right, topic, exist), 'no ACL changes')

    api = s.admin('kafka')
    given(s.brokers.acls and s.model.topics.keys() - {topic} and (not topic or topic in s.model.topics))

    set_rights(True)
    link = second_link(s, 'dave', store=False)
    settle(s, lambda: complaints(s, link, {topic} - {None}), link)
    end(link)
    set_rights(False)
