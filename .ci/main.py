"""Continuous integration; .ci/run starts it. tests/README.md says what runs when.

    .ci/run                    the build, `make check`, and the steps whose files have changed since the commit in .ci/base
    CI_ALL=1 .ci/run           every step that has not yet passed with these files; at the end it moves .ci/base
    CI_ONLY='check asan' …     these steps alone, after the build; `slow` names all scripts
    CI_JOBS=2 …                so many scripts side by side; by default two for each processor
    .ci/run --list             names the steps of such a run, and runs none"""
import os
import re
import signal
import sys
import time

from choice import BASE, SKIPS, Checkout
from rules import ROOT
from runner import Result, Run, Shell, measured
from steps import STEPS, Step

# These variables choose tests, seeds or programs. With one of them, a step could pass on less than it claims.
NARROWING = re.compile(r'CK_.*|CNK_(?!TEST_CACHE$).*|CHRONIKD|ONLY|SEED|SIM|SIM_ARGS|VARIANT|B|PORTABLE|MAKEFLAGS')


def chosen(checkout: Checkout, only: list[str], everything: bool) -> list[Step]:
    if unknown := sorted(set(only) - {s.name for s in STEPS} - {'slow'}):
        sys.exit(f'CI_ONLY: there is no step {unknown[0]}. The steps are: {" ".join(s.name for s in STEPS)}')
    if only:
        return [s for s in STEPS if s.prepares or s.name in only or ('/' in s.name and 'slow' in only)]
    if everything:
        left = checkout.open_steps(STEPS, checkout.files())
        return [s for s in STEPS if s.prepares or s in left]
    return checkout.changed(STEPS)


def jobs() -> int:
    text = os.environ.get('CI_JOBS') or str(2 * (os.cpu_count() or 1))
    if not text.isdecimal() or int(text) < 1:
        sys.exit(f'CI_JOBS={text}: give the number of scripts that run side by side, such as 4')
    return int(text)


def main() -> int:
    if sys.argv[1:] not in ([], ['--list']):
        print(__doc__)
        return 0 if sys.argv[1:] == ['--help'] else 2
    os.chdir(ROOT)
    checkout, everything = Checkout(ROOT), os.environ.get('CI_ALL', '') not in ('', '0')
    only = os.environ.get('CI_ONLY', '').split()
    steps, files = chosen(checkout, only, everything), checkout.files()
    if checkout.tree(checkout.base()) is None:
        print(f'this clone lacks the commit in {BASE}, so every step counts as changed')
    print(f'{len(steps)} of {len(STEPS)} steps: {" ".join(s.name for s in steps)}', flush=True)
    if sys.argv[1:]:
        return 0
    for name in sorted(filter(NARROWING.fullmatch, os.environ)):
        print(f'the steps run without the variable {name}')
        del os.environ[name]
    os.environ['CNK_TEST_SEED'] = '1'
    shell = Shell()
    narrowed = [] if everything or only else checkout.narrowed(steps)

    def execute(step: Step, limit: int, env: dict[str, str]) -> Result:
        return shell(step, limit, {**env, 'CNK_TEST_SINCE': checkout.base()} if step in narrowed else env)

    def ended(step: Step, passed: bool, skips: list[str]) -> None:
        if not (passed and step in narrowed):  # a part of its programs is no pass of the whole
            checkout.note(step, files if passed else None, skips)

    run = Run(execute, time.monotonic, measured(), jobs(), ended, timed=not (everything or only))

    def stop(*_: object) -> None:
        shell.end_all()
        os._exit(130)

    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGINT, stop)
    if signal.getsignal(signal.SIGHUP) == signal.SIG_DFL:  # nohup ignores it
        signal.signal(signal.SIGHUP, stop)
    run.steps(steps)
    remarks = [f'NOT PASSED {name}: {SKIPS} does not list these skips:' + ''.join(f'\n    {skip}' for skip in skips)
               for name, skips in checkout.unlisted_skips(steps).items()]
    return run.end('\n'.join([*remarks, checkout.move_base(STEPS)] if everything else remarks))


if __name__ == '__main__':
    sys.exit(main())
