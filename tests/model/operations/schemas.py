"""Subjects and schema ids: chronik-schemas(7)."""

import json

from refusals import unless
from steps import ODD_NAMES, check, operation
from verdicts import given, same

from lib.registry import record

VIA = 'http', 'http', 'http', 'ctl'


@operation('schemas', weight=3, via=VIA, subject=ODD_NAMES, kind=('new', 'new', 'known', 'incompatible'))
def register(s, subject, kind):
    """A new field is compatible if it has a default."""
    given({'new': True, 'known': s.model.schemas, 'incompatible': subject in s.model.subjects}[kind])

    field = f'f{next(s.numbers)}', 'int'
    if kind == 'known':
        schema = s.model.schemas[min(s.model.schemas)]
    elif kind == 'incompatible':
        schema = record(field)
    else:
        schema = record((*field, 0))

    if s.attempt(lambda: s.api.register(subject, schema), unless(conflict=kind == 'incompatible'), repeatable=True):
        s.means('a schema id', s.result, schema)
        s.model.schemas[s.result] = schema
        if s.result not in s.model.subjects.setdefault(subject, []):
            s.model.subjects[subject].append(s.result)


@operation('schemas', weight=1, via=VIA, subject=ODD_NAMES)
def delete_subject(s, subject):
    if s.attempt(lambda: s.api.delete_subject(subject), unless(missing=subject not in s.model.subjects)):
        del s.model.subjects[subject]


@operation('schemas', weight=1, via=('http',))
def get_schemas(s):
    """The ids of a deleted subject keep working."""
    given(s.model.schemas)
    for number, schema in s.model.schemas.items():
        s.attempt(lambda: s.api.ask('GET /registry/schemas/ids/{}', number), repeatable=True)
        same(json.loads(s.result['schema']), schema, 5, 'an id gives another schema')


@check
def check_subjects(s):
    if 'schemas' in s.features:
        seen = {}
        for version in s.agreed('http', lambda api: api.ask('GET /registry/schemas')):
            seen.setdefault(version['subject'], []).append(version['id'])
        same(seen, s.model.subjects, 1, 'the subjects differ')
