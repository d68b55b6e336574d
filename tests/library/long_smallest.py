"""A program with the smallest broker takes less than 2.6 MB if the library is compiled for size. That compiles all of it again."""

import small_tree

FOR_SIZE = 'CFLAGS=-Os -ffunction-sections -fdata-sections -fno-asynchronous-unwind-tables'


def test_size(_):
    with small_tree.copy() as tree:
        tree.configure(small_tree.PARTS, FOR_SIZE)
        sizes = {example: tree.link(example, '-Wl,--gc-sections')[0] for example in ('embed', 'log', 'wal')}
    print(sizes)
    assert sizes['embed'] <= 2_600_000
