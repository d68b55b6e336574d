"""A user who is added at run time sends the example of each route, on a node without an authorizer. The data is the admin key's."""

import re

from route_examples import EXAMPLES, serving, set_up, snapshot

from lib import secured

# The requests that applications need. A new route that changes something is refused, unless it is added here.
ALLOWED = re.compile(
    r"""GET\ (?!/admin/erase$).*
    | POST\ /admin/topics(/{topic}/(records|encode|schedule/cancel))?
    | POST\ /admin/groups/{group}/keys/(retry|skip)
    | POST\ /(_topics|_queues|_rest|_page|_sql|registry/subjects|registry/compatibility)\b.*
    | .*/(_search|_msearch|_count|_field_caps|_refresh|_bulk|_mapping|_doc|_doc/{id})
    | PUT\ (/_documents)?/{index}""",
    re.VERBOSE,
)


def is_allowed(example):
    return bool(ALLOWED.fullmatch(f'{example.method} {example.pattern}'))


def test_each_route(d):
    with serving(d, *secured.USERS, '--offsets-topic-num-partitions', '1') as node:
        set_up(node)
        node.do('POST /admin/users', {'user': 'carol', 'password': 'secret'})

        for example in filter(is_allowed, EXAMPLES):
            example.scratch.reset(node)
            if example.pattern not in ('/_page/login', '/_page/logout', '/_queues/{group}/ack'):  # these are the key's
                response = node.send(example.request(caller='carol'))
                assert response.status == example.status, (example, response.text)

        for example in (example for example in EXAMPLES if not is_allowed(example)):
            example.scratch.reset(node)
            before = snapshot(node)
            response = node.send(example.request(caller='carol'))
            remedy = b'super.users' in response.text or b'may not change the nodes' in response.text
            assert response.status == 403 and remedy and snapshot(node) == before, (example, response.text)


def test_the_controls_for_tests(d):
    with serving(d, *secured.USERS, '--test-controls', 'true') as node:
        node.do('POST /admin/users', {'user': 'carol', 'password': 'secret'})
        reset = EXAMPLES[0].request(parameters=(), path='/_test/reset', method='POST', body='{}')
        assert [node.send(reset._replace(caller=user)).status for user in ('carol', 'key')] == [403, 200]
