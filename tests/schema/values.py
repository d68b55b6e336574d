"""Random values, with a liking for the ends of their ranges."""

import math
import random
import struct

from lib import SEED

rng = random.Random(SEED)


def integer(bits: int, signed: bool = True) -> int:
    n = rng.choice([0, (1 << bits - signed) - 1, rng.getrandbits(7), rng.getrandbits(rng.randint(1, bits - signed))])
    return ~n if signed and rng.random() < 0.4 else n


def narrow(x: float) -> float:
    return struct.unpack('f', struct.pack('f', x))[0]


def real(single: bool) -> float:
    x = rng.choice(
        [
            rng.choice([0.0, -0.0, math.inf, -math.inf, math.nan]),
            round(rng.uniform(-999, 999), 2),
            2.0 ** rng.randint(-30, 60),
            rng.random() * 10 ** rng.randint(-8, 18),
            struct.unpack('f' if single else 'd', rng.randbytes(4 if single else 8))[0],
        ]
    )
    return math.nan if math.isnan(x) else narrow(x) if single else x


def is_real(got: object, x: float, single: bool) -> bool:
    if not math.isfinite(x):
        return got == {'nan': 'NaN', 'inf': 'Infinity', '-inf': '-Infinity'}[str(x)]
    return not isinstance(got, str | int) and repr(narrow(float(got)) if single else float(got)) == repr(x)


def text() -> str:
    return ''.join(rng.choices('ab ,"\\\n\0\x7fü東😀', k=rng.choice([0, 1, 5, 90])))
