"""The validator of JSON Schema against the package jsonschema, with random schemas of three drafts."""

import json
import re
import sys

from formats import Schema
from values import rng

from lib.bare import pypi

sys.path.insert(0, pypi('jsonschema==4.25.1'))
from jsonschema import Draft4Validator, Draft7Validator, Draft202012Validator

SCALARS = [None, True, False, -1, 0, 1, 2, 3, 1.5, -0.25, 1e20, '', 'a', 'bb', 'abc', 'é😀']
TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']
FORMATS = {'$vocabulary': {'https://json-schema.org/draft/2020-12/vocab/format-assertion': True}}
COUNTS = ['minimum', 'maximum', 'minLength', 'maxLength', 'minItems', 'maxItems', 'minProperties', 'maxProperties']


def value(depth=2):
    kind = rng.randrange(3) if depth else 0
    return (
        [value(depth - 1) for _ in range(rng.randrange(4))]
        if kind == 1
        else {name: value(depth - 1) for name in rng.sample('abc', rng.randrange(4))}
        if kind == 2
        else rng.choice(SCALARS)
    )


def keyword(draft, depth):
    def inner():
        return make(draft, depth - 1)

    def one(names):
        return lambda: {rng.choice(names.split()): inner()}

    def some(names):
        return lambda: {rng.choice(names.split()): [inner(), inner()]}

    def named(names):
        return lambda: {rng.choice(names.split()): {name: inner() for name in rng.sample('abc', 2)}}

    plain = [
        lambda: {'type': rng.sample(TYPES if draft > 4 else TYPES[3:], 3)},
        lambda: {rng.choice(COUNTS): rng.randrange(4)},
        lambda: {'uniqueItems': True},
        lambda: {'enum': rng.sample(SCALARS, 9)},
        lambda: {'required': rng.sample('abc', 1)},
        lambda: {'additionalProperties': False},
        lambda: {'multipleOf': rng.choice([2, 0.5])},
        lambda: {'pattern': rng.choice(['^a', 'b$', '^..$', r'[^\s\d]c'])},
        lambda: (
            {'minimum': 1, 'exclusiveMinimum': True}
            if draft == 4
            else {rng.choice(['exclusiveMinimum', 'exclusiveMaximum']): 1}
        ),
    ]
    nested = [
        one('items additionalProperties not'),
        some('anyOf oneOf allOf'),
        named('properties patternProperties'),
        lambda: {'properties': {'a': {'$ref': '#', **inner()}}},
    ]
    if draft > 4:
        nested += (
            one('contains propertyNames'),
            lambda: {'if': inner(), 'then': inner(), 'else': inner()},
            lambda: {'not': {'const': value(1)}},
        )
    if draft < 2020:
        nested += (
            lambda: {'items': [inner()], 'additionalItems': inner()},
            lambda: {'dependencies': {'a': ['b'], 'c': inner()}},
        )
    else:
        nested += (
            some('prefixItems'),
            named('dependentSchemas'),
            one('unevaluatedItems unevaluatedProperties'),
            lambda: {'dependentRequired': {'a': ['b']}},
            lambda: {rng.choice(['unevaluatedItems', 'unevaluatedProperties']): False},
            lambda: {'contains': inner(), 'minContains': rng.randrange(3), 'maxContains': 2},
        )
    return rng.choice(plain + nested * depth)()


def make(draft, depth):
    return keyword(draft, depth) | keyword(draft, depth)


def fault(schema, data):
    return Schema('JSON', json.dumps(schema)).fault(data)


def test_verdicts_are_those_of_jsonschema(_):
    for draft, oracle in (4, Draft4Validator), (7, Draft7Validator), (2020, Draft202012Validator):
        valid = 0
        for _ in range(300):
            schema = {'$schema': oracle.META_SCHEMA['$schema'], **make(draft, 2)}
            ours, theirs = Schema('JSON', json.dumps(schema)), oracle(schema)
            for data in (value() for _ in range(12)):
                why = ours.fault(json.dumps(data))
                assert theirs.is_valid(data) == (not why) and 'cannot be checked' not in why, (schema, data, why)
                valid += not why
        assert 500 < valid < 3100, valid


def test_numbers_are_exact(_):
    for schema, good, bad in (
        ({'multipleOf': 0.01}, '19.99', '19.991'),
        ({'maximum': 2**53}, '9007199254740992.0', '9007199254740993'),
        ({'type': 'integer'}, '1.50e1', '1e-400'),
        ({'uniqueItems': True}, '[1,true,10]', '[0.10e1,1]'),
    ):
        assert not fault(schema, good) and fault(schema, bad), schema


def test_formats(_):
    for name, good, bad in (
        ('date', '2024-02-29', '2100-02-29'),
        ('time', '15:59:60-08:00', '15:59:60Z'),
        ('date-time', '2024-04-30T10:00:00.5Z', '2024-04-31T10:00:00Z'),
        ('duration', 'P1DT2H', 'PT'),
        ('email', 'a.b@example.com', 'a..b@example.com'),
        ('hostname', 'a.example', '-a'),
        ('ipv4', '10.0.0.1', '10.0.0.256'),
        ('ipv6', '::ffff:10.0.0.1', '1::2::3'),
        ('uri', 'https://[::1]:80/a?b#c', '/a'),
        ('iri', 'http://é.example', 'é'),
        ('uri-reference', '../a', 'a b'),
        ('iri-reference', 'é', '\\'),
        ('uri-template', '/{a,b:2}', '/{a'),
        ('uuid', '0' * 8 + '-0000' * 3 + '-' + 'a' * 12, '0' * 32),
        ('json-pointer', '/a~0', '/a~'),
        ('relative-json-pointer', '1#', '01'),
    ):
        schema = {**FORMATS, 'format': name}
        assert not fault(schema, json.dumps(good)) and 'breaks "format"' in fault(schema, json.dumps(bad)), name
        assert not fault({'format': name}, json.dumps(bad)), name
    assert not fault({'format': 'regex'}, '"a"') and 'cannot be checked' in fault({**FORMATS, 'format': 'regex'}, '"a"')


def test_leading_lookaheads(_):
    for pattern in r'^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$', r'^(?=.*\d)(?!a|[)|]|\()(?=.*(a|b)).{2}', '^(?!)', '^(?=a)':
        for text in '12.50', '-', '', '.', '-.5', '1e3', 'a1', '1a', 'b1', ')1a', '(1a', 'a':
            why = fault({'pattern': pattern}, json.dumps(text))
            assert 'breaks "pattern"' in why if not re.search(pattern, text) else not why, (pattern, text, why)
    for pattern, cause in (
        ('^(?!a)b|c', 'lookaround'),
        ('^(?=a)*b', 'lookaround'),
        ('^a(?=b)', 'lookaround'),
        (r'^(?!\p{L})', r'has \p'),
        (r'(a)\1', 'a group'),
        ('a++', 'ECMA-262'),
    ):
        assert cause in fault({'pattern': pattern}, '"a"'), pattern


def test_nothing_passes_unchecked(_):
    for schema in (
        {'pattern': '(?=a)'},
        {'pattern': r'\p{L}'},
        {'pattern': r'(a)\1'},
        {'$ref': 'other.json'},
        {'$schema': 'https://example.com/own'},
        {'$ref': '#x', '$defs': {'a': {'$anchor': 'x'}, 'b': {'$id': 'b', '$anchor': 'x'}}},
    ):
        for outer in schema, {'not': schema}, {'anyOf': [schema, True]}:
            assert 'cannot be checked' in fault(outer, '"a"'), outer
    assert 'limit' in fault({'$ref': '#'}, '1') and all(
        fault({}, text) for text in ('', '{', '01', '"\n"', b'"\xff"', '1 1')
    )


def test_the_sentence_names_the_field(_):
    line = {
        'anyOf': [
            {'type': 'null'},
            {
                'type': 'object',
                'properties': {'n': {'type': 'integer'}},
                'required': ['n'],
                'additionalProperties': False,
            },
        ]
    }
    for item, words in (
        ({'n': 'x'}, 'lines.1.n: the value breaks "type": integer'),
        ({}, 'lines.1: the required field "n"'),
        ({'n': 1, 'm': 1}, 'lines.1.m: '),
    ):
        assert fault({'properties': {'lines': {'items': line}}}, json.dumps({'lines': [None, item]})).startswith(
            words
        ), item
