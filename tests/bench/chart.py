"""Draws charts as SVG. Each has its own background, so it reads in light and dark pages."""

import math
from html import escape

WIDTH = 640
COLORS = {'Chronik': '#0969da', 'Kafka': '#59636e'}


def rounded(n: float) -> str:
    """Keeps three digits."""
    return f'{float(f"{n:.3g}"):,.0f}' if n >= 100 else f'{n:.3g}'


def ticks(most: float) -> list[float]:
    """Up to six round steps from zero, which reach the value or miss it by 1 %."""
    unit = 10 ** math.floor(math.log10(most / 6))
    step = next(n * unit for n in (1, 2, 5, 10) if 6 * n * unit >= most)
    return [i * step for i in range(math.ceil(0.99 * most / step) + 1)]


def lines(title: str, x_unit: str, curves: dict[str, list[tuple[float, float]]]) -> str:
    """Both axes begin at zero."""
    left, right, top, bottom = 56, WIDTH - 90, 50, 290
    xs, ys = (ticks(max(point[axis] for curve in curves.values() for point in curve)) for axis in (0, 1))

    def place(x: float, y: float) -> tuple[int, int]:
        return round(left + (right - left) * x / xs[-1]), round(bottom - (bottom - top) * y / ys[-1])

    shapes = [
        f'<text x="16" y="28" font-weight="bold">{escape(title)}</text>',
        f'<text x="{right + 24}" y="{bottom + 22}">{escape(x_unit)}</text>',
        *(f'<text x="{place(x, 0)[0]}" y="{bottom + 22}" text-anchor="middle">{x:g}</text>' for x in xs),
        *(f'<text x="{left - 8}" y="{place(0, y)[1] + 5}" text-anchor="end">{y:g}</text>' for y in ys),
        *(f'<path d="M{left} {place(0, y)[1]}H{right}" stroke="#d1d9e0"/>' for y in ys),
    ]
    for i, (name, curve) in enumerate(curves.items()):
        color, points = COLORS.get(name, '#bc4c00'), [place(*point) for point in sorted(curve)]
        shapes += [
            f'<polyline points="{" ".join(f"{x},{y}" for x, y in points)}" fill="none" stroke="{color}" stroke-width="2"/>',
            *(f'<circle cx="{x}" cy="{y}" r="3" fill="{color}"/>' for x, y in points),
            f'<text x="{right + 16}" y="{top + 5 + 20 * i}" fill="{color}">{escape(name)}</text>',
        ]
    return svg(bottom + 40, shapes)


def svg(height: int, shapes: list[str]) -> str:
    return '\n'.join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" font-family="sans-serif" font-size="14" fill="#1f2328">',
            '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
            *shapes,
            '</svg>\n',
        ]
    )
