"""The judge of histories (history.py) finds each fault in a made-up history, and none in a good one."""

import copy
import re

from history import History, judge


def good():
    """Two partitions, two producers, two copies of each partition."""
    logs = {p: [(offset, (offset % 2, 10 * offset + p)) for offset in range(6)] for p in range(2)}
    h = History()
    for p, log in logs.items():
        h.acked += [(p, offset, record, float(offset)) for offset, record in log]
        h.sent |= {record for _, record in log}
        h.seen['reader'] += [(p, offset, record) for offset, record in log]
        h.seen['member 1'] += [(p, offset, record) for offset, record in log[2:] + log[3:]]
        h.ends += [(p, 3, 2.5), (p, 6, 7.0)]
        h.commits += [(p, 2, 1.0), (p, 4, 3.0)]
        h.looks += [(p, 2, 1.5, 1.6), (p, 2, 2.9, 3.1), (p, 4, 3.5, 3.6)]
        h.logs += [(node, p, list(log)) for node in (1, 2)]
    return h


def each_copy(change):
    def change_all(h):
        for _, partition, log in h.logs:
            if partition == 0:
                change(log)

    return change_all


def doubled(log):
    log.append((6, log[2][1]))


def swapped(log):
    log[1], log[3] = (1, log[3][1]), (3, log[1][1])


def lost_at_the_end(log):
    log.pop()


def overwritten(log):
    log[5] = (5, (7, 7))


def hole(log):
    del log[2]


FAULTS = {
    'lost': (each_copy(lost_at_the_end), 'LOST'),
    'overwritten': (each_copy(overwritten), 'LOST'),
    'doubled': (each_copy(doubled), 'DOUBLED'),
    'reordered': (each_copy(swapped), 'REORDERED'),
    'a hole': (each_copy(hole), 'HOLE'),
    'never sent': (each_copy(overwritten), 'STRANGER'),
    'acknowledged elsewhere': (lambda h: h.acked.append((0, 3, (0, 0), 9.0)), 'MOVED'),
    'one copy is shorter': (lambda h: h.logs[1][2].pop(), 'DIFFERENT'),
    'one copy has another record': (lambda h: overwritten(h.logs[1][2]), 'DIFFERENT'),
    'seen, and gone': (lambda h: h.seen['member 1'].append((0, 6, (0, 60))), 'UNCOMMITTED'),
    'seen, and another one later': (lambda h: h.seen['member 1'].append((0, 5, (0, 60))), 'UNCOMMITTED'),
    'a reader passes over a record': (lambda h: h.seen['reader'].pop(3), 'SKIPPED'),
    'a reader sees a record twice': (lambda h: h.seen['reader'].append((1, 5, (1, 51))), 'SKIPPED'),
    'a stale end': (lambda h: h.ends.append((1, 3, 3.5)), 'STALE'),
    'a commit is forgotten': (lambda h: h.looks.append((1, 2, 5.0, 5.1)), 'BACK'),
    'a group without an offset': (lambda h: h.looks.append((1, -1, 5.0, 5.1)), 'BACK'),
}
ALLOWED = {
    'as it should be': lambda h: None,
    'sent, without an answer, and there': lambda h: (
        h.sent.add((1, 99)),
        [log.append((6, (1, 99))) for _, p, log in h.logs if p == 0],
    ),
    'sent, without an answer, and not there': lambda h: h.sent.add((1, 99)),
    'acknowledged without an offset': lambda h: h.acked.append((0, -1, (0, 0), 9.0)),
    'a commit without an answer comes late': lambda h: (h.doubtful.add((1, 3)), h.looks.append((1, 3, 5.0, 5.1))),
}


def finds(change, kind):
    def test(_):
        h = copy.deepcopy(good())
        change(h)
        kinds = {line.split()[0] for line in judge(h)}
        assert (kind in kinds) if kind else not kinds, f'{judge(h) or "nothing"} was found, not {kind or "nothing"}'

    return test


CASES = {**FAULTS, **{text: (change, None) for text, change in ALLOWED.items()}}
globals().update({'test_' + re.sub(r'\W+', '_', text): finds(*case) for text, case in CASES.items()})
