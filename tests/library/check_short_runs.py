"""A program that opens a node, writes a record and closes it leaves nothing that piles up. test_many_runs.py goes on for longer."""

from short_runs import build_hello, check_files, run_hello


def test_short_runs_need_few_files(d):
    build_hello(d)
    for n in range(200):
        run_hello(d, n)
        check_files(d)
