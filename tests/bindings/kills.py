"""The test that kills a binding's example `jobs` again and again.

`PROGRAM DIRECTORY COUNT` prints `read OFFSET …` for each job that is new to its group, and commits it. Then it appends jobs, and
prints `produced OFFSET` for each."""

import subprocess

RUNS = 6
JOBS_PER_RUN = 50


def check_kills(program, data, env):
    """Each job that was called produced is read by the next run, once, and in order."""
    read = produced = -1
    for _ in range(RUNS):
        with subprocess.Popen(
            [program, data, '1000000'], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env
        ) as p:
            try:
                read, produced = follow(p, read, produced)
            finally:
                p.kill()
    assert read >= (RUNS - 1) * JOBS_PER_RUN - 1, f'only the jobs up to {read} were read'


def follow(process, read, produced):
    """Reads one run's output to its end, and kills the run on the way. Returns the last offsets that were read and produced."""
    fresh = 0
    for line in process.stdout:
        if not line.endswith('\n'):  # the kill has cut it
            break
        word, *rest = line.split()
        if word == 'read':
            assert int(rest[0]) == read + 1, f'{line!r} after {read}'
            read += 1
        elif word == 'produced':
            assert fresh > 0 or read >= produced, f'read up to {read}, but {produced} was produced'
            produced, fresh = int(rest[0]), fresh + 1
            if fresh == JOBS_PER_RUN:
                process.kill()
        else:
            assert 'chronik: ' in line or 'source=chronik' in line, line  # a start may warn of the kill
    assert fresh >= JOBS_PER_RUN, f'the program ended by itself, with {process.wait()}'
    return read, produced
