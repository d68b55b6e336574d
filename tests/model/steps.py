"""The tables that the files in operations/ fill, and the names from which they choose."""

from typing import NamedTuple

# Few names, so that operations collide. A repeated choice is drawn more often.
TOPICS = 't1', 't1', 't1', 't2', 't2', 't3'
ODD_NAMES = 'a b', 'a+b', 'x/../y'
ANY_TOPIC = *TOPICS * 5, 'a b', 'a+b', 'x/../t1'
USERS = 'admin', 'bob'
KILLS = *[None] * 12, 0.5, 1.5, 4
# Whether a step runs although its topic's state makes it fail. So refused calls stay below a quarter of all operations.
ANYWAY = True, False, False, False
EVERYWHERE = 'kafka', 'kafka', 'http', 'http', 'library', 'library', 'ctl'

OPERATIONS, CHECKS = {}, []


class Operation(NamedTuple):
    function: object
    feature: str | None
    weight: int
    blames: int | None
    choices: dict

    def defaults(self):
        return {name: values[0] for name, values in self.choices.items()}


def operation(feature=None, weight=2, blames=None, **choices):
    """Declares a step. Each further keyword lists an argument's values, the default first.

    feature: only examples with it have the step. blames: the invariant that a difference after the step breaks.
    The session takes four arguments itself: `via`, `node` and `user` choose s.api, and `kill_ms` kills all nodes
    so long after the call has begun."""

    def declare(function):
        nodes = {'node': (1, 2, 3)} if 'via' in choices else {}
        OPERATIONS[function.__name__] = Operation(function, feature, weight, blames, choices | nodes)
        return function

    return declare


def check(function):
    """Declares a comparison that follows each step. It is repeated after NotYet."""
    CHECKS.append(function)
    return function


def script(setup, steps, maker='Session', fixtures=('d',)):
    """The text of a plain test."""

    def written(arguments):
        return [f'{name}={value!r}' for name, value in arguments.items()]

    head = [
        f'def test_find({", ".join(fixtures)}):',
        f'    with {maker}({", ".join([*fixtures, *written(setup)])}) as s:',
    ]
    return '\n'.join(head + [f'        s.{name}({", ".join(written(arguments))})' for name, arguments in steps])
