"""Search and administration for a node, without any port. chronik/admin.h has the details.

admin = node.admin()
for record in admin.search('refund', 'orders').hits:
    print(record.offset, record.value)
admin.set_user('alice', password)
admin.add_acl('alice', 'consume', topic='orders', group='billing-*')
print(admin.request('GET', '/admin/topics', principal='User:alice').json())
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from ctypes import CFUNCTYPE, c_int32, c_void_p, string_at
from typing import Any, NamedTuple

from ._calls import ROOM_ANSWERS, Event, ask
from ._lib import declare, lib, number, pairs, texts
from ._records import Record
from .node import Node, _partitions

FUNCTIONS = [
    'search(psspp)i',
    'search_sync(psspp)i',
    'cluster_describe(ppp)i',
    'cluster_describe_sync(ppp)i',
    'cluster_change(piipp)i',
    'cluster_change_sync(piip)i',
    'user_set(psspp)i',
    'user_set_sync(pssp)i',
    'acl_set(ppipp)i',
    'acl_set_sync(ppip)i',
    'request(psssspp)i',
    'request_sync(psssspp)i',
    'cluster_recover(ppnupp)i',
    'cluster_recover_sync(ppnupp)i',
    'schemas_check_move(pppp)i',
    'topic_preview(psppp)i',
    'topic_preview_sync(psppp)i',
    'topic_list_deleted(ppp)i',
    'topic_list_deleted_sync(ppp)i',
    'topic_restore(psspupp)i',
    'topic_restore_sync(psspupp)i',
    'topic_purge(psspp)i',
    'topic_purge_sync(pssp)i',
    'node_backup(pspp)i',
    'node_backup_sync(psp)i',
]
declare(FUNCTIONS)
_text_address = CFUNCTYPE(c_void_p, c_void_p)(('chronik_event_text', lib))  # a body may contain NUL
_ADD, _REMOVE, _REPLACE, _CANCEL, _FORCE, _ACCEPT_LOSS = 1, 2, 3, 4, 256, 512


class Found(NamedTuple):
    """The hits of a search, and the number of all matches."""

    hits: list[Record]
    total: int
    exact: bool  # False: more than `total` records may match
    answer: dict[str, Any]  # of _search, with scores and aggregations
    missing: list[tuple[str, int]]  # topics and partitions that were not searched


class Response(NamedTuple):
    """The answer of a route."""

    status: int
    body: bytes

    def json(self) -> Any:
        """The body, parsed."""
        return json.loads(self.body)


def _text(value: object) -> str | None:
    """Anything but a string or None becomes JSON."""
    return value if value is None or isinstance(value, str) else json.dumps(value)


def _found(event: Event, partial: bool) -> Found:
    with event:
        answer = json.loads(lib.chronik_event_text(event.pointer))
        missing = [(p.topic, p.partition) for p in _partitions(event if partial else event.whole())]
        return Found(
            list(event.records()),
            lib.chronik_event_a(event.pointer),
            lib.chronik_event_b(event.pointer) == 1,
            answer,
            missing,
        )


def _response(event: Event) -> Response:
    with event:
        return Response(
            lib.chronik_event_a(event.pointer),
            string_at(_text_address(event.pointer), lib.chronik_event_b(event.pointer)),
        )


def _report(event: Event) -> dict[str, Any]:
    with event:
        return dict(json.loads(lib.chronik_event_text(event.pointer)))


class Admin:
    """Searches, and changes users, ACLs and the cluster, with the host's rights. It needs no closing."""

    def __init__(self, node: Node) -> None:
        self._node, self._guard = node, node._node

    def search(self, query: str | Mapping[str, Any], *topics: str, partial: bool = False) -> Found:
        """`query` is words, or the body of _search. Without topics it searches all. A missing partition is an Error, unless `partial`."""
        return _found(self._node._ask_long('search', ','.join(topics) if topics else None, _text(query)), partial)

    async def search_async(self, query: str | Mapping[str, Any], *topics: str, partial: bool = False) -> Found:
        """As `search`."""
        return _found(
            await self._node._run(
                lib.chronik_search, ','.join(topics) if topics else None, _text(query), room=ROOM_ANSWERS
            ),
            partial,
        )

    def request(self, method: str, path: str, body: object = None, principal: str | None = None) -> Response:
        """Runs any route of the HTTP API. With a principal ('User:alice'), that user's ACLs hold. A refusal is a status, not an Error."""
        return _response(self._node._ask_long('request', *map(_text, (principal, method, path, body))))

    async def request_async(
        self, method: str, path: str, body: object = None, principal: str | None = None
    ) -> Response:
        """As `request`."""
        return _response(
            await self._node._run(lib.chronik_request, *map(_text, (principal, method, path, body)), room=ROOM_ANSWERS)
        )

    def preview_deletion(self, topic: str) -> dict[str, Any]:
        """How much a deletion of the topic would remove, and whether it could be undone. chronik-undo(7) explains these reports."""
        return _report(ask(self._guard, lib.chronik_topic_preview_sync, topic, None))

    def preview_expiry(self, topic: str, **settings: object) -> dict[str, Any]:
        """About how much retention would delete now with these values of retention_ms, retention_bytes and cleanup_policy."""
        return _report(ask(self._guard, lib.chronik_topic_preview_sync, topic, pairs(settings)))

    def deleted_topics(self) -> list[dict[str, Any]]:
        """The deleted topics that can be restored, the newest deletion first. The node or the topic needs the setting undo_ms."""
        return list(_report(ask(self._guard, lib.chronik_topic_list_deleted_sync))['topics'])

    def restore_topic(
        self,
        topic: str,
        topic_id: str | None = None,
        *,
        replace: bool = False,
        dry_run: bool = False,
        accept_skips: bool = False,
        **settings: object,
    ) -> dict[str, Any]:
        """Undoes a deletion, by default the newest of that name. With `replace`, a topic that has the name now is deleted.

        Retention applies at once, and deletes the report's 'expiring_messages'. A dry run shows that figure first.
        Running consumers that may hold positions of another topic of the name prevent the restore, unless you pass `accept_skips`."""
        flags = bool(replace) | bool(dry_run) << 1 | bool(accept_skips) << 2
        return _report(ask(self._guard, lib.chronik_topic_restore_sync, topic, topic_id, pairs(settings), flags))

    def purge_topic(self, topic: str, topic_id: str | None = None) -> None:
        """Removes a deleted topic for good. Without an id, it removes all deleted topics of that name."""
        self._guard.checked(lib.chronik_topic_purge_sync, topic, topic_id)

    def set_user(self, user: str, password: str) -> None:
        """Makes a user, or changes its password."""
        self._guard.checked(
            lib.chronik_user_set_sync, _text(user), _text(password or '')
        )  # None must not delete the user

    def delete_user(self, user: str) -> None:
        """Deletes a user, and keeps its ACLs."""
        self._guard.checked(lib.chronik_user_set_sync, _text(user), None)

    def add_acl(self, user: str, operation: str, **fields: str | bool) -> None:
        """Allows an operation, such as 'produce'. The fields are topic, group, transactional_id, cluster=True, host and deny=True."""
        self._set_acl(True, user=user, operation=operation, **fields)

    def remove_acl(self, user: str, operation: str, **fields: str | bool) -> None:
        """Takes an `add_acl` back."""
        self._set_acl(False, user=user, operation=operation, **fields)

    def nodes(self) -> dict[int, str]:
        """The nodes' ids and states: 'up', 'down', 'waiting', 'hung', 'full' or 'fenced'."""
        with ask(self._guard, lib.chronik_cluster_describe_sync) as event:
            return {int(node): state for node, state in event.values().items()}

    def add_node(self, node_id: int) -> None:
        """Admits a waiting node. Like the other changes of nodes, it returns when the change has begun."""
        self._guard.checked(lib.chronik_cluster_change_sync, _ADD, node_id)

    def remove_node(self, node_id: int, *, force: bool = False) -> None:
        """Moves a node's partitions to the others, and removes it. With `force` it begins though nodes or room are lacking."""
        self._guard.checked(lib.chronik_cluster_change_sync, _REMOVE | (_FORCE if force else 0), node_id)

    def cancel_removal(self, node_id: int) -> None:
        """Keeps a node that is being removed."""
        self._guard.checked(lib.chronik_cluster_change_sync, _CANCEL, node_id)

    def replace_node(self, node_id: int, *, accept_loss: bool = False) -> None:
        """Admits a node with an empty disk for a lost one. With `accept_loss` it also gives up a disk that has the last copy of records."""
        self._guard.checked(lib.chronik_cluster_change_sync, _REPLACE | (_ACCEPT_LOSS if accept_loss else 0), node_id)

    def recover(
        self, lost: Sequence[int], *, carry_out: bool = False, empty: bool = False, accept_loss: bool = False
    ) -> dict[str, Any]:
        """Lets a cluster go on without its lost majority, and returns the report. Without `carry_out` it only plans.

        This may give up acknowledged records: read chronik-recovery(7) and the plan. Open the node with `wait_ready=False`."""
        ids = [number(c_int32, node_id) for node_id in lost]
        flags = bool(carry_out) | bool(empty) << 1 | bool(accept_loss) << 2
        return _report(ask(self._guard, lib.chronik_cluster_recover_sync, (c_int32 * len(ids))(*ids), len(ids), flags))

    def _set_acl(self, present: bool, /, **fields: str | bool) -> None:
        for name, value in fields.items():
            if value is None or isinstance(value, (list, tuple, set, frozenset, dict, bytes)):
                raise TypeError(
                    f"an ACL's {name} is one str or bool, not {type(value).__name__}; make one call for each"
                )
        parts = [_text(part) or '' for name, value in fields.items() for part in (name.replace('_', '-'), value)]
        self._guard.checked(lib.chronik_acl_set_sync, texts(parts), present)
