"""Which failed programs may run once more.

A race in a script should cost minutes, not a whole run. But a rare fault of the product passes the second time, too. So a failure is
final wherever it may mean a crash, or a record that is lost or doubled. In a script that reads records, any failed assertion may mean
that. Such a script gets a second try only after a wait that ran out, or after trouble with a port or an installation."""
import re

# Simulations, and the scripts whose whole job is to count records across crashes.
FINAL_SCRIPTS = re.compile(r'^(sim|crash)/|exactly_once|connect_flink')
CRASH = re.compile(r'\b(CRASHED|ENDED)\b|Sanitizer|runtime error:|invariant does not hold|Segmentation fault|core dumped|\bAborted\b|'
                   r'\bSIG(ABRT|BUS|FPE|ILL|SEGV)\b|exit code (-(4|6|7|8|11)|13[24569])\b')
# The verdicts of tests/cluster/history.py.
VERDICT = re.compile(r'\b(LOST|DOUBLED|DIFFERENT|HOLE|STRANGER|REORDERED|MOVED|UNCOMMITTED|SKIPPED|STALE|BACK)\b')
READS_RECORDS = re.compile(r'read_all|fetch|consume|kcat|search|\bkept\b|\bbench\b|store_faults|do_tasks', re.I)
FAILURE = re.compile(r'^(?:FAIL|bad:|\w*(?:Error|Failed)\b).*', re.M)
WAITED = re.compile(r'STUCK|timed out|not ready|did not start|in use|Connection refused|set-up failed', re.I)
RECORDS = re.compile(r'lost|doubled|duplicate|twice|missing|record|output|offset', re.I)


def is_final(program, code, text):
    """code: the exit code, or 'timeout'. text: all that the program printed."""
    if program.target or FINAL_SCRIPTS.search(program.name) or code != 'timeout' and code < 0 or CRASH.search(text) or VERDICT.search(text):
        return True
    failures = FAILURE.findall(text)
    with open(program.argv[0], errors='replace') as f:
        if READS_RECORDS.search(f.read()) and not (all(map(WAITED.search, failures)) and (failures or code == 'timeout')):
            return True
    return any(map(RECORDS.search, failures))
