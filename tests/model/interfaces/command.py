"""chronik-ctl, as a script runs it."""

import json
import subprocess

from brokers import KEY
from verdicts import PATIENCE_S, Refused, Unknown, require

from lib import ctl, security


def flags(**given):
    """Leaves out None and False."""
    named = {f'--{name.replace("_", "-")}': v for name, v in given.items() if v is not None and v is not False}
    return [name if value is True else f'{name}={value}' for name, value in named.items()]


class Ctl:
    def __init__(self, brokers, node, user):
        key = {'CHRONIK_ADMIN_API_KEY': KEY} if user == 'admin' else {}
        self.env = ctl.environment(brokers.address_of(node), **key)

        login = 'sasl.mechanism=PLAIN', f'sasl.username={user}', f'sasl.password={security.PASSWORD}'
        self.login = [word for setting in login if brokers.users for word in ('-X', setting)]

    def run(self, *argv, lines=(), **options):
        argv = [ctl.CTL, *argv, *flags(**options), *self.login]
        text = ''.join(json.dumps(line) + '\n' for line in lines)
        try:
            r = subprocess.run(
                argv, input=text, env=self.env, capture_output=True, text=True, timeout=PATIENCE_S, check=False
            )
        except subprocess.TimeoutExpired as e:
            raise Unknown(e) from None

        require(r.returncode >= 0, 11, 'chronik-ctl crashes', r)
        if r.returncode:
            raise Refused(r.returncode, r.stderr)
        return r.stdout

    def create(self, topic, partitions, config):
        self.run('topic', 'create', topic, *(f'--config={k}={v}' for k, v in config.items()), partitions=partitions)

    def grow(self, topic, partitions):
        self.run('topic', 'alter', topic, partitions=partitions, yes=True)

    def configure(self, topic, config):
        self.run('config', 'set', topic, *(f'{k}={v}' for k, v in config.items()))

    def trim(self, topic, partition, offset):
        self.run('topic', 'trim', topic, partition=partition, to=offset, yes=True)

    def delete(self, topic):
        self.run('topic', 'delete', topic, yes=True)

    def restore(self, topic, topic_id, replace, dry_run):
        self.run('topic', 'restore', topic, id=topic_id, replace=replace, dry_run=dry_run, yes=True)

    def purge(self, topic):
        self.run('topic', 'purge', topic, yes=True)

    def produce(self, topic, key, values, partition=None, timestamp=0):
        lines = [{'key': key, 'value': value, 'timestamp': timestamp} for value in values]
        self.run('produce', topic, lines=lines, json=True, partition=partition)

    def read(self, topic, group=None):
        records = map(json.loads, self.run('consume', topic, json=True, group=group).splitlines())
        return [(r['partition'], r['offset'], r['key'], r['value']) for r in records]

    def commit(self, group, topic, partition, offset):
        self.run('group', 'reset', group, topic=topic, partition=partition, to=offset, yes=True)

    def delete_group(self, group):
        self.run('group', 'delete', group, yes=True)

    def register(self, subject, schema):
        return json.loads(self.run('schema', 'add', subject, '-', lines=[schema], type='avro', json=True))['id']

    def delete_subject(self, subject):
        self.run('schema', 'delete', subject, yes=True)

    def back_up(self):
        self.run('backup', 'now')

    def set_denial(self, operation, topic, denied):
        self.run('acl', 'add' if denied else 'remove', 'bob', operation.lower(), topic=topic, deny=True, yes=True)
