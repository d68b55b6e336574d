"""A client of the schema registry, for tests."""

import http.client
import json

from . import PATIENCE_S
from .waiting import check_settled

KEY, WITH_KEY = {'X-API-Key': 'the-key'}, ['--admin-api-key', 'the-key']


def record(*fields, name='Order', **more):
    """Avro. A field is (name, type) or (name, type, default)."""
    return {
        'type': 'record',
        'name': name,
        **more,
        'fields': [dict(zip(('name', 'type', 'default'), f)) for f in fields],
    }


def body(schema, **more):
    return {'schema': schema if isinstance(schema, str) else json.dumps(schema), **more}


class Registry:
    def __init__(self, address, prefix='/registry', headers=KEY):
        self.address, self.prefix, self.headers = address, prefix, headers

    def send(self, request, content=None):
        """The error code or 0, and the answer. request: 'GET /path'."""
        method, path = request.split()
        c = http.client.HTTPConnection(self.address, timeout=PATIENCE_S)
        try:
            c.request(
                method, self.prefix + path, json.dumps(content) if isinstance(content, dict) else content, self.headers
            )
            response = c.getresponse()
            data = response.read()
        finally:
            c.close()
        if response.status == 200:
            return 0, data.decode() if path.endswith('/schema') else json.loads(data)
        answer = json.loads(data)
        code = answer.get('error_code')
        assert str(code).startswith(str(response.status)) and answer.get('message'), (response.status, answer)
        return code, answer

    def __call__(self, request, content=None):
        code, answer = self.send(request, content)
        check_settled('try again' not in str(code and answer).lower(), (request, answer))
        assert code == 0, (request, answer)
        return answer

    def refuses(self, wanted, request, content=None, words=''):
        code, answer = self.send(request, content)
        assert code == wanted and words in answer['message'], (request, answer)

    def add(self, subject, schema, query='', **more):
        return self(f'POST /subjects/{subject}/versions{query}', body(schema, **more))['id']

    def schema(self, number):
        return json.loads(self(f'GET /schemas/ids/{number}')['schema'])
