"""Which failed programs may run once more.

A race in a script should cost minutes, not a whole run. But a rare fault of the product passes the second time, too. So a failure is
final wherever it may mean a crash, or a record that is lost or doubled. In doubt it is final."""
import re

# Simulations, and the scripts whose whole job is to count records across crashes.
FINAL_SCRIPTS = re.compile(r'^(sim|crash)/|exactly_once|connect_flink')
CRASH = re.compile(r'\b(CRASHED|ENDED)\b|Sanitizer|runtime error:|invariant does not hold|Segmentation fault|core dumped|\bAborted\b|'
                   r'\bSIG(ABRT|BUS|FPE|ILL|SEGV)\b|exit code (-(4|6|7|8|11)|13[24569])\b')
# The verdicts of tests/cluster/history.py.
VERDICT = re.compile(r'\b(LOST|DOUBLED|DIFFERENT|HOLE|STRANGER|REORDERED|MOVED|UNCOMMITTED|SKIPPED|STALE|BACK)\b')
# A failure's own line, or the source line of a traceback.
FAILURE = re.compile(r'^(?:FAIL|bad:|\w*(?:Error|Failed)\b).*|(?<=\n)  File .*\n.*', re.M)
RECORDS = re.compile(r'lost|doubled|duplicate|twice|missing|\brecords?\b|\boutputs\b|was due|read_all|consume|\.fetch\(', re.I)


def is_final(program, code, text):
    """code: the exit code, or 'timeout'. text: all that the program printed."""
    if program.target or FINAL_SCRIPTS.search(program.name) or code != 'timeout' and code < 0:
        return True
    return bool(CRASH.search(text) or VERDICT.search(text) or any(RECORDS.search(line) for line in FAILURE.findall(text)))
