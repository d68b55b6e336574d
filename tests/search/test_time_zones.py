"""Histograms and ranges in named time zones, against Python's zoneinfo. Ends with `N passed, M failed`."""

import collections
import datetime
import zoneinfo

from lib import Daemon, raw
from lib.logs import search

# Clocks change at midnight in Havana and Santiago, by half an hour on Lord Howe Island, and Apia skipped a day in 2011.
ZONES = (
    'Europe/Berlin',
    'Europe/Dublin',
    'America/Havana',
    'America/Santiago',
    'America/Nuuk',
    'Australia/Lord_Howe',
    'Pacific/Apia',
    'Asia/Kathmandu',
)
UNITS = {
    '1d': lambda t: t.date(),
    '1w': lambda t: t.isocalendar()[:2],
    '1M': lambda t: (t.year, t.month),
    '1q': lambda t: (t.year, (t.month - 1) // 3),
}


def local(ms, zone):
    return datetime.datetime.fromtimestamp(ms // 1000, zoneinfo.ZoneInfo(zone))


def histogram(broker, topic, zone, unit):
    aggs = {'x': {'date_histogram': {'field': 't', 'calendar_interval': unit, 'time_zone': zone}}}
    return search(broker.addresses['http'], topic, {'size': 0, 'aggs': aggs})['aggregations']['x']['buckets']


def fill(broker, year):
    start = int(datetime.datetime(year, 2, 1, tzinfo=datetime.UTC).timestamp()) * 1000
    times = range(start, start + 365 * 86400000, 317 * 60000)
    c = raw.Connection(broker.kafka)
    c.create_topic(f'y{year}')
    assert c.produce(f'y{year}', raw.batch([b'{"t":%d}' % t for t in times])) == (0, 0)
    c.close()
    return f'y{year}', times


def test_buckets_follow_the_local_calendar(directory):
    with Daemon(f'{directory}/data') as b:
        for topic, times in (
            fill(b, 2011),
            fill(b, 2050),
        ):  # a file lists the changes of the past, and has a rule for the future
            for zone in ZONES:
                for unit, name_of in UNITS.items():
                    buckets = histogram(b, topic, zone, unit)
                    wanted = collections.Counter(name_of(local(t, zone)) for t in times)
                    assert [(name_of(local(r['key'], zone)), r['doc_count']) for r in buckets] == list(
                        wanted.items()
                    ), (topic, zone, unit)
                    assert all(name_of(local(r['key'] - 1, zone)) != name_of(local(r['key'], zone)) for r in buckets), (
                        topic,
                        zone,
                        unit,
                    )
                query = {'range': {'t': {'lte': f'{topic[1:]}-07-15||/M', 'time_zone': zone}}}
                found = search(b.addresses['http'], topic, {'size': 1, 'query': query, 'track_total_hits': True})[
                    'hits'
                ]['total']['value']
                assert found == sum(UNITS['1M'](local(t, zone)) <= (int(topic[1:]), 7) for t in times), (topic, zone)
            hours = [r['key'] for r in histogram(b, topic, 'Europe/Berlin', '1h')]
            assert hours == list(range(times[0], times[-1] + 1, 3600000)), topic


def test_every_zone_of_the_system_is_read(directory):
    with Daemon(f'{directory}/data') as b:
        topic, _ = fill(b, 2050)
        for zone in sorted(zoneinfo.available_timezones()):
            assert {local(r['key'], zone).day for r in histogram(b, topic, zone, '1q')} == {1}, zone
