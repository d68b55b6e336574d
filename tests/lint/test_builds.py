"""Everything compiles with clang, too, and a second build does nothing."""

from lib import ROOT
from lib.bare import run


def make(*words):
    run('make', '-s', 'CC=clang', 'WERROR=1', *words, cwd=ROOT)


def test_the_programs_are_built_once():
    make('B=build/clang', 'all', 'examples')
    make('B=build/clang', '--question', 'all', 'examples')


def test_the_tests_are_built():
    make('B=build/clang-test', 'VARIANT=test', 'tests')
