"""The inputs of `interfaces`. Their values, their lengths and their number vary with the seed."""

import functools
import random

SCALES = 1, 10
FIRST_N, FEW = 1_000_000, 100  # as in steps/steps.h
STATES = 'new', 'paid', 'shipped', 'declined'


@functools.cache
def records(seed, about, padding=0, keys=None):
    """Pairs of a key and a value of JSON, with about 120 bytes. keys: so many different ones; None: all differ."""
    rng = random.Random(f'{seed} {about}')
    count = about + rng.randrange(about // 20)
    count += count % 7919 == 0  # so that picked records differ
    words = [f'w{n:x}' for n in range(4096, 4096 + 2000)]

    def value(i):
        note = ' '.join(rng.choices(words, k=rng.randrange(6, 14))) + ' ' * padding
        fields = f'"buyer":{rng.randrange(count // 5)},"cents":{rng.randrange(90000)},"state":"{rng.choice(STATES)}"'
        return f'{{"n":{FIRST_N + i},{fields},"note":"{note}"}}'

    return [(f'k{rng.randrange(keys) if keys else i}', value(i)) for i in range(count)]


def picked(lines, times=FEW):
    return [(i + 1) * 7919 % len(lines) for i in range(times)]


def text_of(lines):
    return ''.join(f'{key} {value}\n' for key, value in lines).encode()
