"""Short sequences that put a standby at risk, and that single steps would rarely give. The usual comparison judges each."""

from steps import ODD_NAMES, TOPICS, operation
from verdicts import given

from .access import deny
from .offsets import commit
from .standby import copy_id, move_group, standby_of, standby_status
from .takes import acknowledge, take, waiting
from .topics import delete
from .waves import grant


def copies_acls(s):
    return s.brokers.acls and standby_of(s).works and s.link.syncs('acls')


@operation('following', via=('kafka',), topic=TOPICS, group=ODD_NAMES)
def read_ahead(s, topic, group):
    """A trial of the group reads the copy to its end, while the group itself is behind at the source."""
    given(s.live(topic).visible() and standby_of(s).works and topic not in s.link.promoted)
    copy_id(s, topic)

    commit(s, topic, group, partition=0, lag=2)
    standby_status(s)
    move_group(s, topic, group)
    standby_status(s)


@operation('following', weight=4, via=('kafka',), topic=TOPICS)
def grant_freed_name(s, topic):
    """The source deletes a topic, and lets carol read the next one of its name."""
    given(copies_acls(s) and s.live(topic).visible())
    standby_status(s)

    delete(s, topic, anyway=False)
    s.compare()
    grant(s, topic)
    s.compare()
    standby_status(s)


@operation('following', weight=4, via=('http',), topic=TOPICS)
def reject_secret_job(s, topic):
    """A job of a topic that bob may not read becomes a dead letter."""
    given(copies_acls(s) and waiting(s.live(topic)))

    take(s, topic, limit=1)
    acknowledge(s, which=-1, outcome='reject')
    s.api = s.admin('kafka')
    deny(s, 'READ', topic)
    standby_status(s)
