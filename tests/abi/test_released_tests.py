"""The last release's own check_* scripts, and its Python package with its tests, run against this build."""

import re
import subprocess
import tempfile

import pytest

from lib import BUILD, CHRONIKD, PATIENCE_S, ROOT, bare, clean_env, releases
from lib.runner import PYTEST

RELEASE = releases.LAST
LIMIT_S = 4 * PATIENCE_S  # for one script
NOT_RUN = {
    'lint/': "they check the release's sources",
    'sql/check_configure_sqlite.py': "it checks the release's configure",
    'library/check_examples': "test_abi.py runs it, with the release's examples",
    'http/check_rows.py': "it reads the build's own list of rows; http/test_released_routes.py compares the routes",
    'cluster/check_directory.py': 'it waits to raise levels that now rise unasked; ours opens the same directories',
}
EXPIRED = "older than the topic's retention.ms", 'NEWS: a record that would expire at once is refused'
OTHER_BODY = "KeyError: 'warning'", 'NEWS: another body under a used Idempotency-Key gets 422'
UNASKED = 'NEWS: a restore that takes a store over asks first'
DIALECT = 'SQL has one dialect', 'NEWS: SQL has one dialect'
UNREADABLE = 'the value is not', 'NEWS: SQL fails where it only warned'
PAUSED = 'STUCK', 'NEWS: a new view pauses at an unreadable record'
SKIPS = 'NEWS: a search fails if an aggregation needs a number, and meets another value'
DECODED = 'NEWS: the decimals and times of Kafka Connect and Debezium arrive decoded'
# These tests must fail, with these words: {test: (words, reason)}. The reason says why no released program breaks, or names a break in NEWS.
EXCEPTIONS = {
    'sql/check_sql.py::test_routes': (
        "KeyError: 'error_type'",
        'it describes a table without a name, which is no documented path',
    ),
    'sql/check_sql.py::test_the_manuals_ten_questions': ("30, ['tea'])", 'NEWS: /_sql gives objects as JSON'),
    'sql/check_sql.py::test_streams': ("b'absent", 'NEWS: a field that is still to come must be declared'),
    'sql/check_sql.py::test_mistakes_are_named': (
        'not NoneType',
        'NEWS: a field that is still to come must be declared',
    ),
    'sql/check_sql.py::test_dialects': DIALECT,
    'sql/check_column_types.py::test_durations_of_a_view_are_intervals': (
        "'x::interval' in ''",
        'it expects a warning beside the right result, the greatest of two texts',
    ),
    'sql/check_column_types.py::test_a_strict_view_keeps_its_types_and_others_warn': (
        '"same":0',
        'NEWS: a new view has the new rules',
    ),
    'sql/check_stream_warnings.py::test_warnings_are_headers': UNREADABLE,
    'sql/check_stream_warnings.py::test_rows_that_cannot_wait_name_the_summary': UNREADABLE,
    'sql/check_encoded_values.py::test_match_finds_what_a_search_finds[released]': DIALECT,
    'sql/check_encoded_values.py::test_patterns_and_json_functions_keep_the_bytes_and_warn': (
        'Write _decoded_value',
        UNREADABLE[1],
    ),
    'sql/check_encoded_values.py::test_views_match_the_decoded_record_and_warn_of_patterns': PAUSED,
    'sql/check_encoded_values.py::test_a_view_counts_the_unreadable_records_that_its_condition_drops': PAUSED,
    'sql/check_encoded_values.py::test_an_equality_keeps_the_count_of_unreadable_values_with_an_index_and_without': UNREADABLE,
    'sql/check_encoded_values.py::test_an_error_about_debeziums_days_names_the_option': ("KeyError: 'error'", DECODED),
    'sql/check_encoded_values.py::test_debeziums_decimals_of_any_scale_warn': ('payload.total.value', DECODED),
    'sql/check_encoded_values.py::test_decimals_in_connects_envelope_warn': (
        '"payload.after.total" of base64',
        'it expects base64 for a Decimal without a scale, which Connect never writes',
    ),
    'security/check_named_rights.py::test_a_record_opens_no_foreign_schema[False]': PAUSED,
    'security/check_named_rights.py::test_a_record_opens_no_foreign_schema[True]': PAUSED,
    'search/check_search.py::test_an_aggregation_that_skips_values_gets_a_note': ("KeyError: '_chronik'", SKIPS),
    'search/check_search_cluster.py::test_each_node_searches_all_partitions': ('HTTP Error 400', SKIPS),
    'admin/check_ctl.py::test_logins_and_tls': (
        'is deleted with its delegation tokens',
        "NEWS: a deleted user's tokens expire",
    ),
    'security/check_named_rights.py::test_a_deleted_user_loses_its_idle_connections_and_tokens': (
        'assert (62 == 63)',
        "NEWS: a deleted user's tokens expire",
    ),
    'security/check_http_rights.py::test_other_machines_log_in_over_tls': (
        '[401, 200, 200]',
        'NEWS: a node with TLS takes the admin key from other machines only over HTTPS',
    ),
    'security/check_http_rights.py::test_the_first_user_closes_the_port': (
        'assert 403 == 201',
        'NEWS: a user who is added at run time is no administrator',
    ),
    'security/check_named_rights.py::test_rules_that_match_nobody': (
        "KeyError: 'warning'",
        'NEWS: a denial that can never match is refused',
    ),
    'controls/check_guards_network.py::isolated': (
        'FAIL test_one_listener_of_several[]',
        'NEWS: a listener without a host follows bind.addr',
    ),
    'schedule/check_schedule.py::test_records_arrive_at_their_times_in_their_keys_partitions': (
        'Produce: error 87',
        'NEWS: a record that gives its due time in a header is refused',
    ),
    'schedule/check_schedule.py::test_refused_records_wait_and_hold_up_no_others': (
        'Produce: error 10',
        'NEWS: a record that the target would refuse is refused at once',
    ),
    'schedule/check_schedule.py::test_records_wait_for_a_deleted_target_and_in_a_deleted_topic': (
        'Produce: error 44',
        'NEWS: a record whose target is missing is refused at once',
    ),
    'admin/check_ctl.py::test_blank_lines_are_counted': (
        '2 blank lines became empty records',
        'NEWS: produce skips blank lines',
    ),
    'admin/check_ctl.py::test_records_come_back_as_they_were': EXPIRED,
    'admin/check_ctl.py::test_positions': EXPIRED,
    'library/check_python.py::test_records': EXPIRED,
    'bindings/test_python.py::test_package[plain]': ('test_a_backup', 'NEWS: a backup continues after a gap'),
    'bindings/test_python.py::test_package[shared]': (
        'test_an_unsafe_topic_is_refused',
        'NEWS: an embedded node has no default retention',
    ),
    'daemon/check_fixture.py::test_each_option_that_only_kafka_has_is_left_out': (
        "'x' is not accepted for transaction.remove.expired",
        'it gives this interval, which now takes effect, a value that Kafka refuses too',
    ),
    'admin/check_metrics::test_a_fresh_broker_tells_every_family': ("version='0.1.6'", 'it expects its own version'),
    'http/check_other_body.py::test_another_body_is_reported[false-producer]': OTHER_BODY,
    'http/check_other_body.py::test_another_body_is_reported[true-gzip]': OTHER_BODY,
    'storage/check_recover.py::test_a_running_node_ends_when_it_has_a_successor': ('the old node goes on', UNASKED),
    'storage/check_recover.py::test_the_verbs_of_chronik_backup': ('give --yes', UNASKED),
    'storage/check_recover.py::test_damage_is_found': ('give --yes', UNASKED),
}


def scripts():
    listing = ['git', 'ls-tree', '-r', '--name-only', f'{RELEASE}:tests']
    listed = subprocess.run(listing, cwd=ROOT, capture_output=True, text=True, check=False)
    if listed.returncode:
        pytest.skip(f'the history lacks {RELEASE}', allow_module_level=True)

    checks = re.findall(r'(?m)^\w+/check_.*', listed.stdout)
    return ['bindings/test_python.py::test_package', *(s for s in checks if not s.startswith(tuple(NOT_RUN)))]


@pytest.fixture(scope='module')
def tree():
    """It has no build, so no test can reach the release's programs."""
    with tempfile.TemporaryDirectory(prefix='chronik-test-') as folder:
        bare.run('sh', '-c', 'git archive "$0" | tar -x -C "$1"', RELEASE, folder, cwd=ROOT)
        yield folder


@pytest.mark.parametrize('script', scripts())
def test_script(tree, script):
    env = clean_env(CNK_BUILD=BUILD, CHRONIKD=CHRONIKD)
    command = ['timeout', '--kill-after=30', str(LIMIT_S), *PYTEST, script]
    done = subprocess.run(command, cwd=f'{tree}/tests', env=env, capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)

    excepted = {test: words for test, (words, _) in EXCEPTIONS.items() if test.startswith(script)}
    failed = re.findall(r'(?m)^(?:FAILED|ERROR) (?!tests/)(\S+)', done.stdout)  # without the inner run of `isolated`
    assert set(failed) == set(excepted)
    assert all(words in done.stdout for words in excepted.values())

    totals = re.search(r'(?m)^(\d+) passed, (\d+) failed.*\n\Z', done.stdout)
    assert totals and int(totals[2]) == len(excepted)
    if not int(totals[1]) and not excepted:
        pytest.skip(done.stdout.splitlines()[-2])
