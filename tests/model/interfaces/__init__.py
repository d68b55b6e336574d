"""Clients whose methods of one name do the same. Each is made of the brokers, a node and a user.

A call returns, or raises Refused, Unknown, or NotYet if it may be repeated.
A row is (partition, offset, key, value)."""

from .command import Ctl
from .kafka import Kafka
from .library import Library
from .routes import Bulk, Http, RestProxy, Search, Sql

INTERFACES = {
    'kafka': Kafka,
    'http': Http,
    'ctl': Ctl,
    'library': Library,
    'rest': RestProxy,
    'bulk': Bulk,
    'sql': Sql,
    'search': Search,
}
