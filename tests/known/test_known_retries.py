"""A known bug of idempotency keys. The test asserts the right behaviour; see chronik-known-issues(7)."""

from lib import Daemon
from lib.ctl import ctl
from lib.known import known
from lib.secured import ask


# The bug stays because the log's entry has no room for the hash, and a refusal would hit true retries too.
@known("only the leader's memory has the hash of the first body")
def test_a_node_refuses_another_body_after_a_restart(d):
    def post(body):
        return ask(b, 'POST /_topics/t/records', {'Idempotency-Key': 'k'}, body).status

    with Daemon(d) as b:
        if post('pay 10') != 200:
            raise RuntimeError('the first request has failed')
        ctl(b.kafka, 'topic', 'trim', 't', '--to', 'end', '-y')
        if post('pay 25') != 422:
            raise RuntimeError('the hash is not compared')

        b.stop()
        b.start()
        assert post('pay 25') == 422
