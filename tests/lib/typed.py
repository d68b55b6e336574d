"""Checks answers against their types in /openapi.json."""

import re

from .secured import ask
from .waiting import check_status

KINDS = {
    'string': [str],
    'boolean': [bool],
    'integer': [int],
    'number': [int, float],
    'array': [list],
    'object': [dict],
}


def conforms(api, schema, value):
    """Stricter than OpenAPI: each member has to be described."""
    if '$ref' in schema:
        schema = api['components']['schemas'][schema['$ref'].split('/')[-1]]
    if not schema or (value is None and schema.get('nullable')):
        return
    assert type(value) in KINDS[schema['type']], (schema, value)
    if isinstance(value, list):
        for item in value:
            conforms(api, schema['items'], item)
    elif isinstance(value, dict):
        members = schema.get('properties', dict.fromkeys(value, schema.get('additionalProperties')))
        assert set(schema.get('required', [])) <= set(value) <= set(members), (
            f'lib/node/dispatch/types.c has {list(members)} for {value}'
        )
        for name in value:
            conforms(api, members[name], value[name])


def client(broker, headers):
    """A function that sends a request below /admin, expects a status, and returns the checked answer."""
    api = ask(broker, 'GET /openapi.json', headers).body

    def call(request, body=None, status=200):
        method, path = request.split()
        answer = ask(broker, f'{method} /admin/{path}', headers, body)
        check_status(answer.status, status, ((request, answer)))
        (route,) = (
            r[method.lower()]
            for p, r in api['paths'].items()
            if re.fullmatch(re.sub('{.*}', '[^/]+', p), '/admin/' + path.split('?')[0])
        )
        if status < 300:
            conforms(api, route['responses'][str(status)]['content']['application/json']['schema'], answer.body)
        return answer.body

    return call
