"""The controls of a test's broker, and its records, over HTTP. The broker decides everything: chronik-controls(7)."""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import sys
import time
import urllib.parse
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Literal

Json = dict[str, Any]
Data = str | bytes | None

_PATIENCE_S = 120  # for a response, beyond the time that the request lets the broker wait


class ControlError(RuntimeError):
    """The broker has refused a control, or a wait has timed out. `status` is HTTP's: 408 after a timeout."""

    def __init__(self, message: str, status: int = 0):
        super().__init__(message)
        self.status = status


@dataclass(frozen=True)
class Record:
    """A stored record. Keys and values are text, or bytes if they are not UTF-8. Those with a schema are decoded to JSON text."""

    partition: int
    offset: int
    timestamp: int
    key: Data
    value: Data
    headers: list[tuple[str, Data]]

    def json(self) -> Any:
        """Parses the value. A tombstone gives None."""
        return None if self.value is None else json.loads(self.value)


@dataclass(frozen=True)
class Report:
    """The faults that have fired, the offsets that were delivered again, and the records that are stored more than once."""

    seed: int | None
    faults: list[Json]
    redelivered: list[Json]
    duplicates: list[Json]
    spared: list[str]  # always empty: a group without a redelivery fails the report


class Fault:
    """A rule that fault() has installed."""

    def __init__(self, controls: Controls, number: int):
        self._controls, self.id = controls, number

    def wait(self, timeout_ms: int = 10000) -> None:
        """Returns when the rule has fired `count` times."""
        self._controls.control('faults', id=self.id, timeout_ms=timeout_ms)

    def fired(self) -> int:
        """How often the rule has fired so far."""
        return int(self._controls.control('faults', id=self.id)['faults'][0]['fired'])

    def clear(self) -> None:
        """Removes the rule. It then fails if that was a fault which never fired."""
        self._controls.control('clear', id=self.id)


class Controls:
    """The methods of Broker that use HTTP. An argument that is None is left to the broker. A failure raises ControlError."""

    admin_key: str
    _control_url: str | None = None
    _has_faults = False

    def control(self, verb: str, **members: object) -> Json:
        """Posts the members to /_test/VERB, and returns the response."""
        body = {name: value for name, value in members.items() if value is not None}
        response = self._request('POST', f'/_test/{verb}', body, members.get('timeout_ms'))
        self._has_faults |= verb in ('fault', 'chaos')
        return response

    def fault(
        self,
        api: str,
        *,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        node: int | None = None,
        skip: int | None = None,
        count: int | None = None,
        error: str | None = None,
        delay_ms: int | None = None,
        drop: bool | None = None,
        when: Literal['before', 'after'] | None = None,
    ) -> Fault:
        """Gives matching requests an error, a delay or a lost response. The test's teardown fails if that never happens."""
        response = self.control(
            'fault',
            api=api,
            topic=topic,
            partition=partition,
            group=group,
            transactional_id=transactional_id,
            client_id=client_id,
            node=node,
            skip=skip,
            count=count,
            error=error,
            delay_ms=delay_ms,
            drop=drop,
            when=when,
        )
        return Fault(self, response['id'])

    def chaos(self, seed: int | None = None) -> int:
        """Injects faults that any Kafka may show, and returns the seed. It also prints the seed, for a failed test's report."""
        chosen = int(self.control('chaos', seed=seed)['seed'])
        sys.stderr.write(f'chronik: chaos(seed={chosen})\n')
        return chosen

    def report(self, topic: str | None = None, header: str | None = None, *, timeout_ms: int | None = None) -> Report:
        """Looks for duplicates: records with equal key and value, or with an equal `header`. Fails if the faults have proved nothing."""
        found = self.control('report', topic=topic, header=header, timeout_ms=timeout_ms)
        return Report(found['seed'], found['faults'], found['redelivered'], found['duplicates'], found['spared'])

    def clear(self) -> None:
        """Removes all faults, and ends chaos. It then fails if one of them never fired."""
        self.control('clear')

    def verify(self) -> None:
        """Fails if a rule of fault() has never fired, or if chaos has injected nothing. It needs a running node."""
        if self._has_faults:
            self.control('verify')

    def wait(
        self,
        group: str,
        until: Literal['stable', 'ready', 'drained'],
        *,
        members: int | None = None,
        timeout_ms: int | None = None,
    ) -> Json:
        """Waits until a group has its partitions, fetches from all, or has committed all records. Returns its state."""
        return self.control('wait', group=group, until=until, members=members, timeout_ms=timeout_ms)

    def reset(self) -> list[str]:
        """Empties all topics under running clients, and removes all faults. Returns the groups that were lagging."""
        return list(self.control('reset')['lagging'])

    def move(
        self,
        topic: str | None = None,
        partition: int | None = None,
        *,
        group: str | None = None,
        node: int | None = None,
    ) -> int:
        """Moves a partition's leader, or a group's coordinator, to another node of a cluster. Returns that node."""
        return int(self.control('move', topic=topic, partition=partition, group=group, node=node)['leader'])

    def rebalance(self, group: str) -> None:
        """Makes the members of a classic group join again."""
        self.control('rebalance', group=group)

    def evict(self, group: str, *, member: str | None = None, client_id: str | None = None) -> str:
        """Removes a member from its group, and returns its id."""
        return str(self.control('evict', group=group, member=member, client_id=client_id)['member'])

    def records(self, topic: str, min: int = 0, *, timeout_ms: int = 10000, raw: bool = False) -> list[Record]:
        """Returns all committed records, each partition's in order. It waits for `min` of them, and gives fewer after the timeout.

        It also waits while an open transaction hides records, and fails if that lasts beyond the timeout."""
        deadline = time.monotonic() + timeout_ms / 1000
        found: list[Record] = []
        query: Json = {'raw': json.dumps(raw)}
        while True:
            missing = min - len(found)
            waits = {'min': missing, 'wait': f'{timeout_ms}ms'} if missing > 0 else {}
            try:
                page = self._request('GET', _records_path(topic, query | waits), None, timeout_ms)
            except ControlError as error:
                if error.status != http.client.NOT_FOUND:
                    raise
                remedy = 'To expect no records, create the topic first, as with the option create.topics'
                raise ControlError(f'{error}. {remedy}', error.status) from None

            if page.get('stalled'):  # an assertion on a part of the records could pass wrongly
                raise ControlError(f'{topic} cannot be read completely: {page["stalled"]}', 503)

            found += map(_record, page['records'])
            if not page['more']:
                if 'warning' not in page:
                    return found
                if time.monotonic() >= deadline:
                    raise ControlError(f'{topic} cannot be read completely: {page["warning"]}', 408)
                query['wait'] = '50ms'
            query['from'] = page['next']

    def send(
        self,
        topic: str,
        value: object,
        *,
        key: object = None,
        headers: Mapping[str, Data] | Iterable[tuple[str, Data]] = (),
        partition: int | None = None,
    ) -> tuple[int, int]:
        """Stores a record, and returns its partition and offset. Text and bytes are stored as they are, and other data as JSON.

        If the topic has a schema, that encodes the JSON."""
        pairs = headers.items() if isinstance(headers, Mapping) else headers
        envelope = {
            **_member('key', key),
            **_member('value', value),
            'headers': [[name, {'base64': _base64(data)} if isinstance(data, bytes) else data] for name, data in pairs],
            **({} if partition is None else {'partition': partition}),
        }
        stored = self._request('POST', _records_path(topic, {'envelope': 'true'}), envelope)['partitions'][0]
        return stored['partition'], stored['offset']

    def _request(self, method: str, path: str, body: Json | None, timeout_ms: object = None) -> Json:
        if not self._control_url:
            raise ControlError('no node serves HTTP; start one, and leave http.enable on')

        timeout_s = _PATIENCE_S + (timeout_ms / 1000 if isinstance(timeout_ms, int) else 0)
        address = urllib.parse.urlsplit(self._control_url).netloc  # urllib.request would obey http_proxy
        with contextlib.closing(http.client.HTTPConnection(address, timeout=timeout_s)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), {'X-API-Key': self.admin_key})
            response = connection.getresponse()
            result: Json = json.load(response)

        if response.status != 200:
            raise ControlError(str(result.get('error', result)), response.status)
        return result


def _records_path(topic: str, query: Json) -> str:
    return f'/_topics/{urllib.parse.quote(topic, safe="")}/records?{urllib.parse.urlencode(query)}'


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _member(name: str, data: object) -> Json:
    return {f'{name}_base64': _base64(data)} if isinstance(data, bytes) else {name: data}


def _record(found: Json) -> Record:
    key, value = (
        base64.b64decode(found[f'{name}_base64']) if f'{name}_base64' in found else found[name]
        for name in ('key', 'value')
    )
    headers = [
        (name, base64.b64decode(data['base64']) if isinstance(data, dict) else data) for name, data in found['headers']
    ]
    return Record(found['partition'], found['offset'], found['timestamp'], key, value, headers)
