"""Random JSON Schemas: if a reader counts as compatible, a validator must find no value that only the writer accepts."""

import copy
import json
import os
import sys

from formats import Schema
from values import rng

from lib.bare import pypi

sys.path.insert(0, pypi('jsonschema==4.25.1'))
from jsonschema import Draft7Validator, Draft202012Validator

ROUNDS = int(os.environ.get('CNK_TEST_ROUNDS', '600'))
SCALARS = [None, -1, 0, 1, 2, 3, 1.5, '', 'a', 'bb', 'abc']
VALUES = [
    *SCALARS,
    [],
    {},
    *(
        form
        for v in (*SCALARS, {}, {'a': 1}, [1])
        for form in ([v], [1, v], [v, v, 'a'], {'a': v}, {'b': v}, {'c': v}, {'a': 1, 'b': v})
    ),
]
TYPES = ['null', 'integer', 'number', 'string', 'array', 'object']
BOUNDS = [
    'minimum',
    'maximum',
    'exclusiveMinimum',
    'exclusiveMaximum',
    'minLength',
    'maxLength',
    'minItems',
    'maxItems',
    'minProperties',
    'maxProperties',
]
LISTS = ['anyOf', 'oneOf', 'allOf']


class Maker:
    """`made` has all parts of its schema. A $ref to the root stands only below a property or an item, so validation ends."""

    def __init__(self, validator):
        self.validator, self.is_new, self.made = validator, validator is Draft202012Validator, []

    def plain(self):
        choices = [
            {'type': rng.sample(TYPES, rng.randint(1, 3))},
            {'type': rng.choice(TYPES)},
            {rng.choice(BOUNDS): rng.randint(1, 3)},
            {'enum': rng.sample(SCALARS, rng.choice([2, 9]))},
            {'const': rng.choice(SCALARS)},
            {'required': rng.sample('ab', rng.randint(1, 2))},
            {'additionalProperties': False},
            {'pattern': rng.choice('ab')},
            {'multipleOf': rng.choice([0.5, 1, 1.5, 2])},
            {'uniqueItems': rng.random() < 0.5},
        ]
        if self.is_new:
            choices += [
                {rng.choice(['unevaluatedProperties', 'unevaluatedItems']): False},
                {rng.choice(['minContains', 'maxContains']): rng.randint(0, 2)},
                {'dependentRequired': {'b': rng.sample('ac', 1)}},
            ]
        return rng.choice(choices)

    def keyword(self, depth):
        def inner():
            return self.make(depth - 1)

        def member():
            return {'$ref': '#'} if rng.random() < 0.1 else inner()

        def several(make):
            return [make() for _ in range(rng.randint(1, 3))]

        others = ['unevaluatedProperties', 'unevaluatedItems'] if self.is_new else ['additionalItems']
        nested = [
            lambda: {'properties': {name: member() for name in rng.sample('ab', rng.randint(1, 2))}},
            lambda: {'patternProperties': {rng.choice(['a', '^[bc]']): member()}},
            lambda: {rng.choice(['items', 'additionalProperties', 'contains', 'propertyNames', *others]): member()},
            lambda: {'prefixItems' if self.is_new else 'items': several(member)},
            lambda: {'not': inner()},
            lambda: {'if': inner(), rng.choice(['then', 'else']): inner()},
            lambda: {'dependentSchemas' if self.is_new else 'dependencies': {rng.choice('ab'): inner()}},
            *[lambda: {rng.choice(LISTS): several(inner)}] * 4,
        ]
        return rng.choice(nested)() if depth and rng.random() < 0.8 else self.plain()

    def make(self, depth):
        self.made.append(schema := self.keyword(depth) | self.keyword(rng.randint(0, depth) // 2))
        return schema

    def change(self):
        part = rng.choice(self.made)
        name, way = rng.choice(list(part) or [None]), rng.random()
        if name in LISTS and way < 0.3:
            part[name].insert(rng.randint(0, len(part[name])), self.make(rng.randrange(2)))
        elif name in LISTS and way < 0.6:
            part[rng.choice(LISTS)] = rng.sample(branches := part.pop(name), len(branches))
        elif name and way < 0.7:
            del part[name]
        else:
            part.update(self.keyword(rng.randrange(2)))


def reasons(reader, writer):
    return Schema('JSON', json.dumps(reader)).reasons(Schema('JSON', json.dumps(writer)))


def test_a_compatible_reader_accepts_all_values(_):
    compatible = 0
    for n in range(ROUNDS):
        maker = Maker([Draft7Validator, Draft202012Validator][n % 2])
        old = copy.deepcopy(new := maker.make(rng.randint(1, 2)))
        for _ in range(rng.randint(1, 3)):
            maker.change()
        for reader, writer in (old, new), (new, old):
            if not reasons(reader, writer):
                compatible += 1
                reads, writes = (maker.validator(schema).is_valid for schema in (reader, writer))
                assert not (lost := [value for value in VALUES if writes(value) and not reads(value)]), (
                    reader,
                    writer,
                    lost,
                )
    assert ROUNDS // 2 < compatible < ROUNDS * 3 // 2, compatible


def test_branches_match_wherever_they_stand(_):
    for n in range(ROUNDS):
        maker, name = Maker([Draft7Validator, Draft202012Validator][n % 2]), LISTS[n % 3]
        few = [json.loads(json.dumps(maker.make(rng.randrange(2))).replace('"$ref": "#"', '')) for _ in range(3)]
        more = few + [maker.plain()] * (name != 'oneOf')
        reader, writer = (
            {name: rng.sample(branches, len(branches))}
            for branches in ((few, more) if name == 'allOf' else (more, few))
        )
        assert not (why := reasons(reader, writer)), (reader, writer, why)
