"""The HTTP port: Chronik's own routes, and those for the clients of other systems."""

import base64
import contextlib
import http.client
import json
from urllib.parse import quote, urlencode

from brokers import KEY
from verdicts import PATIENCE_S, Refused, Unknown, eventually, require

from lib.secured import basic
from lib.waiting import NotYet, check_settled


def row(r):
    return r['partition'], r['offset'], r.get('key'), r.get('value')


def lines(objects):
    return ''.join(json.dumps(o) + '\n' for o in objects)


class Http:
    def __init__(self, brokers, node, user):
        self.brokers, self.node = brokers, node
        self.login = {'X-API-Key': KEY} if user == 'admin' else basic(user)

    def ask(self, request, *names, body=None, headers=(), **query):
        """request: 'GET /path/{}'. Names are escaped as far as RFC 3986 demands it in a path's segment."""
        method, path = request.split()
        path = path.format(*(quote(str(name), safe="!$&'()*+,;=:@") for name in names))
        path += '?' * bool(query) + urlencode(query)

        with contextlib.closing(http.client.HTTPConnection(self.brokers.http(self.node), timeout=PATIENCE_S)) as c:
            try:
                c.request(
                    method, path, json.dumps(body) if isinstance(body, dict) else body, self.login | dict(headers)
                )
                response = c.getresponse()
                status, text = response.status, response.read().decode()
            except (OSError, http.client.HTTPException) as e:
                raise Unknown(request, e) from None

        if status in (429, 503):
            raise NotYet(request, status, text)
        if status >= 400:
            raise (Refused if status < 500 else Unknown)(status, text)
        return json.loads(text)

    def create(self, topic, partitions, config):
        self.ask('POST /admin/topics', body={'topic': topic, 'partitions': partitions, 'config': config})

    def grow(self, topic, partitions):
        self.ask('PATCH /admin/topics/{}', topic, body={'partitions': partitions})

    def configure(self, topic, config):
        self.ask('PATCH /admin/topics/{}', topic, body={'config': config})

    def trim(self, topic, partition, offset):
        self.ask('POST /admin/topics/{}/trim', topic, body={'offsets': [{'partition': partition, 'offset': offset}]})

    def delete(self, topic):
        self.ask('DELETE /admin/topics/{}', topic)

    def restore(self, topic, topic_id, replace, dry_run):
        body = {'id': topic_id, 'replace': replace, 'dry_run': dry_run}
        self.ask('POST /admin/deleted-topics/{}/restore', topic, body=body)

    def purge(self, topic):
        self.ask('DELETE /admin/deleted-topics/{}', topic)

    def deleted(self):
        return sorted((t['topic'], t['id']) for t in self.ask('GET /admin/deleted-topics', partial='true')['topics'])

    def produce(self, topic, key, values, once=None, **more):
        headers = {'Content-Type': 'application/x-ndjson'} | ({'Idempotency-Key': str(once)} if once else {})
        body = lines({'key': key, 'value': value, **more} for value in values)
        response = self.ask('POST /_topics/{}/records', topic, body=body, headers=headers, envelope='true')
        return response['partitions'][0]['offset']

    def schedule(self, target, key, value, due_ms, headers, once):
        body = lines([{'key': key, 'value': value, 'headers': headers}])
        sent = {'Content-Type': 'application/x-ndjson', 'Idempotency-Key': str(once)}
        response = self.ask('POST /_topics/{}/records', target, body=body, headers=sent, envelope='true', at=due_ms)
        return response['partitions'][0]['offset']

    def find_scheduled(self, target, key):
        records = self.ask('GET /admin/topics/{}.scheduled/schedule', target, key=key)['records']
        return [(r['key'], r['value'], r['due_ms']) for r in records]

    def unschedule(self, target, key):
        return self.ask('POST /admin/topics/{}.scheduled/schedule/cancel', target, body={'key': key})['cancelled']

    def enqueue_unique(self, queue, name, value):
        headers = {'Idempotency-Key': name}
        response = self.ask('POST /_topics/{}/records', queue, body=value, headers=headers, partition=0)
        return response['partitions'][0]['offset']

    def poll(self, topic, cursor, limit=1000):
        """Reads to the end. Returns the rows, the skipped and the lost ranges, and the next cursor."""
        rows, skipped, lost, page = [], [], [], {'more': True, 'next': cursor}
        while page['more']:
            page = self.ask('GET /_topics/{}/records', topic, limit=limit, **{'from': page['next']})
            if page.get('stalled'):
                raise NotYet(page)
            rows += map(row, page['records'])
            skipped += page.get('skipped', [])
            lost += page.get('lost', [])
        return rows, skipped, lost, page['next']

    def read(self, topic):
        return self.poll(topic, 'start')[0]

    def commit(self, group, topic, partition, offset):
        body = {'offsets': [{'topic': topic, 'partition': partition, 'offset': offset}]}
        self.ask('POST /admin/groups/{}/offsets', group, body=body)

    def commits(self, group):
        return {
            (p['topic'], p['partition']): p['offset'] for p in self.ask('GET /admin/groups/{}', group)['partitions']
        }

    def delete_group(self, group):
        self.ask('DELETE /admin/groups/{}', group)

    def sql(self, statement):
        result = self.ask('POST /_sql', body={'query': statement})
        return result['rows'], result['warnings']

    def register(self, subject, schema):
        return self.ask('POST /registry/subjects/{}/versions', subject, body={'schema': json.dumps(schema)})['id']

    def delete_subject(self, subject):
        self.ask('DELETE /registry/subjects/{}', subject)

    def back_up(self):
        def is_made():
            state = self.ask('GET /admin/backup')
            if state['made_ms'] < since and state.get('failure'):
                raise Refused(state)
            check_settled(state['made_ms'] >= since, state)

        since = self.ask('POST /admin/backup')['since']
        eventually(is_made, 'a backup does not end')


class RestProxy(Http):
    def produce(self, topic, key, values, **more):
        def encoded(text):
            return text and base64.b64encode(text.encode()).decode()

        body = {'records': [{'key': encoded(key), 'value': encoded(value), **more} for value in values]}
        headers = {'Content-Type': 'application/vnd.kafka.binary.v2+json'}
        return self.ask('POST /_rest/topics/{}', topic, body=body, headers=headers)['offsets'][0]['offset']


class Bulk(Http):
    def produce(self, topic, key, values):
        body = ''.join(lines([{'index': {'_id': key}}]) + value + '\n' for value in values)
        response = self.ask('POST /{}/_bulk', topic, body=body)
        if response['errors']:
            raise Refused(response['items'][0]['index']['status'], response)


class Sql(Http):
    def read(self, topic):
        rows, _ = self.sql(f'SELECT _partition, _offset, _key, _value FROM history({topic}) ORDER BY _offset')
        return [tuple(r.values()) for r in rows]


class Search(Http):
    def read(self, topic, **query):
        found = self.ask('GET /{}/_search', topic, size=1000, **query)
        if found['_shards']['failed'] or found['timed_out']:
            raise NotYet(found)

        hits = found['hits']
        require(hits['total']['value'] == len(hits['hits']), 9, 'a search counts other hits than it gives', hits)
        return sorted(row(hit['_source']) for hit in hits['hits'])
