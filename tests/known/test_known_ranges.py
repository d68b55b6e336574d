"""A known bug of chronik.h. The test asserts the right behaviour; see chronik-known-issues(7)."""

import subprocess

from lib import BUILD, PATIENCE_S, ROOT
from lib.known import known

PROGRAM = r"""
#include <assert.h>
#include <stdio.h>
#include <chronik/chronik.h>

static void write_value(chronik_node *node, const char *value) {
    chronik_record record = CHRONIK_RECORD_INIT;
    record.value = value;
    record.value_len = 3;
    assert(chronik_produce_sync(node, "t", CHRONIK_ANY_PARTITION, &record, 1, NULL, NULL) == 0);
}

int main(void) {
    chronik_node *node;
    chronik_range *range;
    const chronik_message *message;

    assert(chronik_node_open("data", NULL, NULL, NULL, &node) == 0);
    write_value(node, "old");
    assert(chronik_range_open(node, "t", 0, CHRONIK_OFFSET_START, CHRONIK_OFFSET_END, NULL, &range) == 0);

    assert(chronik_topic_delete_sync(node, "t", NULL) == 0);
    write_value(node, "new");

    const int rc = chronik_range_next_sync(range, NULL, &message);
    puts(rc == 1 ? "a record" : chronik_error_name(rc));
    chronik_range_free(range);
    chronik_node_free(node);
}
"""


@known("a fetch of the C API names its topic, and does not tell the topic's id")
def test_a_range_notices_a_replaced_topic(d):
    flags = f'-I{ROOT}/include', f'-L{BUILD}', '-lchronik', f'-Wl,-rpath,{BUILD}'
    subprocess.run(['cc', '-x', 'c', '-', *flags, '-o', 'host'], input=PROGRAM, text=True, cwd=d, check=True)

    said = subprocess.run(['./host'], cwd=d, capture_output=True, text=True, timeout=PATIENCE_S, check=True).stdout
    assert 'EOFFSETRANGE' in said
