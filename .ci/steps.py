"""The steps of continuous integration: the gate, which runs for every tree, and the steps that run when their paths change.

A path is a file, a folder or a pattern, from the top of the repository. It covers no *.md file unless it names one.
`seconds` is about a step's time in a fresh clone, its installations included, on the reference machine: two virtual processors of an
AMD EPYC. The scripts were timed beside other steps, so alone they are quicker."""
import dataclasses
import glob
import os

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    seconds: int
    command: str
    paths: str = '*'
    gate: bool = False
    wide: bool = True  # keeps all processors busy; other steps run side by side, two for each processor
    steady: bool = False  # takes the same time on a slow machine: it waits for the network or the clock
    prepares: bool = False  # later steps need what it makes, so CI_ALL=1 never passes over it
    background: bool = False  # only computes: it installs nothing and has no deadlines, so it can yield to all other steps


def lib(modules: str) -> str:
    return ' '.join(f'lib/{name}' for name in modules.split())


BUILD_FILES = 'Makefile configure.ac config.mk.in'
# The parts of tests/lib that a script runs on. tests/lint/check_runner, in the gate, tests the rest and tests/run.
HARNESS = ' '.join(f'tests/lib/{name}.*' for name in 'cluster daemon disk_faults programs raw relay runner security waiting'.split())
PRODUCT = f'{BUILD_FILES} include lib server'
PROGRAMS_IN_C = f'{BUILD_FILES} include tests/*.h tests/unit tests/sim/*.[ch] tests/fuzz'
STORAGE = lib('wal tier segment')
CLUSTER = lib('raft replica cluster') + ' ' + ' '.join(
    [*(f'lib/controller/{name}.[ch]' for name in 'controller bulletin membership reassignment balancer preferred_leader forced_reconfig snapshot_* catch_up *repair unclean*'.split()),
     'lib/shard/isr.[ch] lib/shard/peers.[ch] lib/shard/rpc_client.[ch] lib/broker/remote.[ch]',
     'lib/transport/peer* lib/transport/bootstrap* lib/node/grow.c lib/rest/admin_nodes.*'])
SHARDS = f'{CLUSTER} lib/shard/messages.* lib/node/shards.*'
STORE = lib('store backup tier') + ' lib/housekeeping/archive.c lib/housekeeping/backup.c lib/replica/manifest.c lib/shard/tiered.c lib/housekeeping/orphans.c lib/housekeeping/store_watch.c lib/runtime/store.c lib/datadir/restore* server/common/store.c'
SECURITY = lib('auth tls') + ' lib/*/*rights* lib/*/*acls* lib/*/*login* lib/base/regex.* lib/runtime/caller.* lib/rest/access.c lib/net/certificates.c lib/transport/listener_security.c lib/net/tls_stream.c'
REGISTRY = 'lib/registry lib/schema lib/rest/registry.* tests/lib/registry.py'
QUEUES = 'lib/delivery lib/*/letter_* lib/coord/share* lib/kafka/*share* lib/request/share* tests/lib/queues.py'
HTTP = 'lib/http lib/node/http_routes.c lib/rest/call.* lib/rest/login.*'
SOCKETS = 'lib/transport/conn.c lib/net/socket.c lib/transport/listen.c lib/transport/limits.c ' + HTTP
PACKAGES = f'{BUILD_FILES} pkgconfig tools include tests/package lib/chronik.map'
SERVICES = lib('net http runtime datadir client machine indexer transport query executor view telemetry rest console node')
THREADED = lib('base io tls store wal segment search index sql trace log tier backup replica meta cluster shard request admin controller delivery housekeeping broker kafka') + ' ' + SERVICES

BUILD = '''make CC={0} {1} all examples {3} && make CC={0} VARIANT=test {2} tests && make -n CC={0} {1} run >/dev/null &&
{{ make -q CC={0} {1} all examples || {{ echo 'a second build makes files that are up to date'; exit 1; }}; }}'''
EMBEDDED = 'tests/unit/test_node* tests/unit/node_*.h tests/unit/other_nodes'
TSAN = 'WERROR= make CC=clang'  # its runtime needs about half the processor time of gcc 12's
SIM = 'tests/run --suite sim --timeout $limit'
# With --once, tests/run exits with 75 if the script may run once more. runner.py does that when nothing else runs.
SCRIPT = 'tests/run --suite ci --once --timeout $limit --script tests/{}'


def script(name: str, seconds: int, paths: str, gate: bool = False, wide: bool = False, steady: bool = False, background: bool = False) -> Step:
    """It also covers itself, the modules beside it, and the harness."""
    return Step(name, seconds, SCRIPT.format(name), f'{paths} tests/{name} tests/{os.path.dirname(name)}/*.py {HARNESS}', gate, wide, steady,
                background=background)


def setup(name: str, seconds: int, paths: str, gate: bool = False) -> Step:
    return Step(f'setup-{name}', seconds, f'CNK_TEST_SETUP={name} tests/run --suite setup', f'{paths} tests/lib tests/*/check_*', gate,
                wide=False)


def more_seeds(name: str, seconds: int, paths: str) -> Step:
    """For a slow simulation, of which the gate runs the first 250 seeds."""
    return Step(f'sim-{name}', seconds, f'{SIM} --only sim_{name} -- --from 251 --seeds 750', f'{paths} tests/sim/*.[ch]', wide=False, background=True)


GATE = [
    Step('deps', 30, 'apt-get update -q && tools/deps install build check clang ci', gate=True, steady=True, prepares=True),
    # Warnings are errors in every step, so later steps find what gcc has built here.
    Step('gcc', 150, BUILD.format('gcc', '', '', 'test-programs'), gate=True, prepares=True),
    Step('clang', 160, BUILD.format('clang', 'B=build/ci-clang', 'B=build/ci-clang-test', ''), f'{BUILD_FILES} *.c *.h lib', gate=True, background=True),
    Step('check', 85, 'make check', '* *.md', gate=True),
    Step('check-slow', 195, 'make check-slow', '*', gate=True),
    script('lint/ci_tidy', 55, '.clang-tidy *.c *.h', gate=True, wide=True, background=True),
    Step('asan', 600, 'WERROR= make check-asan', f'{PROGRAMS_IN_C} lib', gate=True),
    Step('sim', 240, SIM, f'{BUILD_FILES} include lib tests/sim/*.[ch] tests/sim/seeds', gate=True, background=True),
    Step('clients', 380, SCRIPT.format('clients/run -- --install'), f'{PRODUCT} {HARNESS} tests/clients', gate=True),
    Step('exactly-once', 130, 'tests/clients/exactly_once/run --install', f'{PRODUCT} {HARNESS} tests/clients', gate=True, wide=False),
    setup('cluster', 120, f'{PRODUCT} {EMBEDDED}', gate=True),
    script('cluster/ci_cluster', 60, f'{PRODUCT} tests/cluster/run', gate=True, steady=True),
]

# When time is short, the later ones are skipped. Long steps come early, so that none runs alone at the end. A wide step waits until its
# lane is empty, so those come last.
BY_PATH = [
    script('abi/ci_abi', 65, f'{PRODUCT} tests/abi NEWS'),
    Step('tsan', 900, f'{TSAN} check-tsan', f'{PROGRAMS_IN_C} {THREADED}', wide=False),
    script('sim/ci_bugs', 65, 'tests/sim ' + lib('wal tier backup log raft replica coord cluster shard request admin controller delivery housekeeping broker machine view search index indexer query'), wide=True, background=True),
    setup('bystander', 120, f'{CLUSTER} {SERVICES} {EMBEDDED}'),
    setup('secure', 80, f'{SECURITY} {SOCKETS} lib/kafka'),
    setup('store', 65, STORE),
    setup('shards', 80, lib('shard request admin controller housekeeping broker kafka') + ' ' + SERVICES),
    more_seeds('cluster', 480, f'{CLUSTER} lib/meta'),
    more_seeds('kafka', 180, 'lib/kafka'),
    more_seeds('broker', 200, lib('shard request admin controller housekeeping broker log meta')),
    more_seeds('compact', 110, 'lib/tier lib/segment'),
    more_seeds('backup', 90, f'{STORAGE} lib/backup'),
    more_seeds('tier', 65, STORAGE),
    more_seeds('search', 55, 'lib/search lib/index lib/indexer lib/query'),
    script('tools/ci_security', 180, f'{SECURITY} tests/tools/[Ss]ecure* tests/lib/secured.py'),
    script('crash/ci_kill', 210, f'{STORAGE} {lib("io log replica")} tests/crash/run tests/crash/*.c', steady=True),
    script('storage/ci_store_keys', 20, 'lib/store'),
    script('storage/ci_store_clouds', 300, f'{STORE} tests/storage/prog_store.c'),
    script('storage/ci_store_faults', 285, STORE),
    script('deploy/ci_operator', 290, 'tools/operator tools/deploy/k8s lib/controller/shrink.* lib/rest/admin_may_stop.* lib/rest/admin_status.*'),
    script('deploy/ci_manifests', 240, 'examples/kubernetes tests/deploy/released lib/controller lib/transport/bootstrap* lib/transport/peer.* lib/node/waiting.*'),
    script('package/ci_macos', 240, f'{PRODUCT} examples/*.c tools/package/macos tools/package/darwin tools/package/chronik.rb'),
    Step('setup-cluster-shards', 150, 'CNK_TEST_SETUP=cluster CNK_TEST_SHARDS=4,4,3 tests/run --suite setup', f'{SHARDS} {SERVICES} tests/lib', wide=False),
    script('package/ci_debs', 265, PACKAGES),
    script('admin/ci_page', 155, f'{HTTP} lib/console lib/query lib/rest/es_*', steady=True),
    script('storage/ci_store', 125, f'{STORE} tests/storage/prog_store.c'),
    script('admin/ci_tracing', 85, 'lib/trace lib/kafka/spans.c lib/telemetry/span_export.c lib/store/post.c tests/lib/collector'),
    script('clients/ci_connect_flink', 100, 'lib/coord lib/log lib/request/txns.c lib/request/markers.c tests/clients/exactly_once_more tests/tools/common.py'),
    script('cluster/ci_disks', 145, f'{CLUSTER} {STORAGE} lib/controller/disk_health.c lib/controller/disk_full.c lib/shard/damage.c lib/controller/scrub.c', steady=True),
    script('crash/ci_soak', 75, f'{STORAGE} {lib("log coord shard request admin controller housekeeping broker")} tests/crash/long_soak', steady=True),
    script('sim/ci_raft', 60, 'lib/raft tests/sim/*raft*'),
    script('cluster/ci_torn_block', 140, f'{CLUSTER} lib/wal', steady=True),
    script('cluster/ci_unmade_topics', 65, f'{CLUSTER} lib/meta lib/admin/topics.c', steady=True),
    Step('oracle', 70, SCRIPT.format('oracle/run'), 'lib/kafka lib/record lib/codec tests/oracle', wide=False),
    script('bench/ci_instructions', 30, f'{lib("base record wal log replica shard request admin controller housekeeping broker kafka")} tests/bench/*instructions*'),
    script('bench/ci_search_instructions', 40, 'lib/search lib/index lib/base/json* tests/bench/*search_instructions* tests/bench/bench_index.c tests/bench/bench_columns.c'),
    script('cluster/ci_forwarded_calls', 20, f'{CLUSTER} {SOCKETS} lib/node/stop.c', steady=True),
    script('cluster/ci_catchup', 20, f'{CLUSTER} lib/tier/entries.c'),
    script('cluster/ci_slow_links', 60, f'{CLUSTER} lib/request/delete_records.c'),
    script('groups/ci_transactions', 60, f'{CLUSTER} lib/client lib/coord examples/python', steady=True),
    script('library/ci_readers', 70, f'{CLUSTER} lib/client examples/python'),
    script('search/ci_search_meaning', 10, 'lib/search lib/index lib/query lib/rest/es_* server/common/search.c'),
    script('search/ci_index_line', 40, f'{CLUSTER} lib/indexer', steady=True),
    script('search/ci_search_replicas', 15, f'{CLUSTER} lib/query'),
    script('groups/ci_coordinator', 15, f'{CLUSTER} lib/coord'),
    script('cluster/ci_send_offsets', 20, f'{CLUSTER} lib/kafka/brokers.c'),
    script('cluster/ci_fifteen_nodes', 30, CLUSTER),
    script('storage/ci_paged_segments', 25, f'{STORE} lib/segment lib/shard/features.c'),
    script('storage/ci_other_store', 60, f'{CLUSTER} {STORE} lib/controller/disk_health.c', steady=True),
    script('storage/ci_superseded_owner', 30, STORE, steady=True),
    script('cluster/ci_twin_nodes', 35, f'{CLUSTER} lib/request/produce.c', steady=True),
    script('storage/ci_rebuilt_cluster', 20, f'{CLUSTER} {STORE} lib/datadir/rebuild*'),
    script('cluster/ci_unclean_recovery', 35, f'{CLUSTER} lib/meta lib/rest/admin_recover.c server/common/cluster.c', steady=True),
    script('cluster/ci_diverged_logs', 70, 'lib/raft lib/replica lib/shard/damage.c lib/controller/repair.c'),
    script('cluster/ci_lost_log_end', 25, 'lib/wal lib/replica lib/broker/events.c'),
    script('cluster/ci_halted_partitions', 45, 'lib/controller lib/cluster lib/replica'),
    script('cluster/ci_many_ids', 25, CLUSTER),
    script('cluster/ci_replicas', 20, f'{CLUSTER} lib/request/produce.c lib/shard/configs.c lib/controller/disk_health.c lib/runtime/disk_status.c lib/node/option_rows.c'),
    script('cluster/ci_returning_nodes', 35, CLUSTER, steady=True),
    script('cluster/ci_leader_balance', 25, CLUSTER),
    script('cluster/ci_waiting_nodes', 10, CLUSTER + ' lib/transport/announce.* lib/rest/admin_status.c lib/node/node.c'),
    script('cluster/ci_node_turnover', 30, CLUSTER),
    script('library/ci_machine_cluster', 30, f'{CLUSTER} lib/machine lib/request examples/kv.c tests/library/porcupine tests/library/prog_stale_kv.c'),
    script('library/ci_machine', 25, 'lib/machine lib/admin lib/shard/rights.c lib/request tests/lib/kv.py examples/kv.c examples/python'),
    script('sql/ci_views', 20, lib('view sql executor admin') + ' tests/lib/views.py'),
    script('groups/ci_share_groups', 20, f'{CLUSTER} lib/coord lib/request lib/admin lib/meta lib/kafka'),
    script('groups/ci_streams_state', 8, 'lib/coord lib/kafka lib/admin'),
    script('sql/ci_views_cluster', 30, f'{CLUSTER} lib/view lib/executor lib/request tests/lib/views.py'),
    script('groups/ci_queues', 20, QUEUES),
    *(Step(f'queues-{name}', 35, f'CNK_TEST_SETUP={name} ' + SCRIPT.format('groups/ci_queues'), f'{QUEUES} tests/groups/ci_queues', wide=False)
      for name in ('cluster', 'bystander', 'secure', 'store', 'shards')),
    script('groups/ci_queue_trouble', 50, f'{QUEUES} lib/tier lib/request server/ctl'),
    *(Step(f'queue-trouble-{name}', 35, f'CNK_TEST_SETUP={name} ' + SCRIPT.format('groups/ci_queue_trouble'), f'{QUEUES} tests/groups/ci_queue_trouble', wide=False)
      for name in ('bystander', 'shards')),
    script('groups/ci_queues_cluster', 20, QUEUES),
    script('daemon/ci_listeners', 10, 'lib/conf lib/net lib/tls lib/transport'),
    script('admin/ci_admin_cluster', 70, 'lib/rest lib/console lib/client lib/request/forward* server examples/python'),
    script('daemon/ci_listeners_cluster', 20, 'lib/transport lib/meta/addresses.c lib/meta/nodes.c lib/kafka/brokers.c'),
    script('security/ci_secrets', 20, 'lib/cluster lib/transport/peer.c lib/transport/bootstrap.c lib/transport/bootstrap_rpc.c tests/formats'),
    script('security/ci_tls', 20, f'lib/cluster lib/transport/peer.c {SECURITY}'),
    script('crash/ci_abuse', 25, f'{SOCKETS} lib/kafka'),
    script('crash/ci_full_disk', 35, f'{STORAGE} lib/io lib/controller/disk_full.c lib/runtime/disk_status.c'),
    script('crash/ci_full_groups', 15, 'lib/coord lib/*/*tokens.* lib/controller/disk_full.c'),
    script('crash/ci_hostile', 50, f'{SOCKETS} {lib("kafka record codec")} tests/oracle'),
    script('crash/ci_small_disks', 20, f'{STORAGE} {CLUSTER} lib/controller/disk_full.c lib/controller/disk_health.c lib/coord/runtime.c lib/node/open.c'),
    script('diff/ci_kafka_answers', 130, f'{lib("kafka shard request admin controller housekeeping broker coord meta log")} tests/diff'),
    script('admin/ci_admin_calls', 25, f'{HTTP} {lib("rest client query transport")} examples/python examples/secured.c tests/lib/embedded.py '
           'tests/admin/check_admin tests/security/check_http_rights'),
    script('admin/ci_admin', 95, f'{HTTP} lib/rest/admin* lib/rest/routes.c lib/rest/types.c lib/base/json.c'),
    script('library/ci_jobs', 50, f'{QUEUES} lib/client lib/kafka/throttle.c lib/node/stop.c lib/transport/conn.c examples/python examples/jobs.c'),
    script('groups/ci_lost_state', 15, 'lib/admin lib/coord lib/request lib/housekeeping server/ctl tests/lib/ctl*'),
    script('library/ci_producer', 20, 'lib/client lib/coord lib/request examples/python examples/outbox.c'),
    script('library/ci_bindings', 40, f'{BUILD_FILES} include pkgconfig examples/go examples/rust lib/client lib/node/call_stats.c'),
    script('daemon/ci_kafka_env', 5, 'lib/conf lib/datadir server/chronikd'),
    script('daemon/ci_compose', 30, 'lib/conf lib/datadir lib/transport lib/kafka/brokers.c tools/package/Dockerfile'),
    script('admin/ci_ctl_locate', 10, 'server lib/kafka/handle_describe_cluster.c lib/node/http_routes.c lib/transport/listen* lib/conf/advertised.c'),
    *(Step(name, 30, f'CNK_TEST_SETUP={kind} ' + SCRIPT.format('admin/ci_group_tools'),
           lib('client console coord delivery rest') + ' server/ctl tests/admin/*group*', wide=False)
      for name, kind in (('admin/ci_group_tools', 'shards'), ('group-tools-bystander', 'bystander'))),
    script('admin/ci_ctl_input', 15, 'server lib/base/json* lib/base/base64.c'),
    script('search/ci_grafana', 30, f'{HTTP} {lib("query search")} lib/rest/es*'),
    script('search/ci_documents', 45, f'{HTTP} {lib("query search")} lib/rest/es* lib/rest/call.c'),
    script('daemon/ci_extremes', 7, 'lib/kafka/* lib/coord/* lib/log/* lib/housekeeping/compaction.c'),
    script('admin/ci_http_edges', 5, f'{HTTP} lib/rest/routes.c lib/rest/admin* lib/rest/es_write.c lib/base/json.c lib/search/aggs*'),
    script('search/ci_time_zones', 5, 'lib/search/zone.* lib/search/date.c lib/search/aggs*'),
    script('search/ci_columns', 8, 'lib/search/* lib/query/*'),
    script('sql/ci_service', 45, 'lib/sql lib/executor lib/query lib/indexer lib/rest server/common server/ctl examples/python tests/lib/asking.py'),
    script('sql/ci_duckdb', 20, 'lib/sql lib/executor tests/lib/asking.py'),
    script('security/ci_guard_gaps', 15, f'{SECURITY} lib/*/guards.* lib/*/*user* lib/node/warnings.c'),
    script('security/ci_guards', 15, f'{SECURITY} {SOCKETS}'),
    script('storage/ci_store_turns', 15, STORE),
    script('storage/ci_host_store', 85, f'{STORE} lib/log lib/wal/public.c lib/indexer examples/python'),
    script('crash/ci_logs', 15, f'{lib("wal log segment")} lib/store/handle.c lib/client/log_* examples/archive.c examples/log_loop.c examples/python tests/crash/prog_*'),
    script('daemon/ci_kubernetes', 35, 'examples/kubernetes lib/conf'),
    script('security/ci_limits', 15, f'{SECURITY} {SOCKETS}'),
    script('admin/ci_metrics', 25, 'lib/*/*metric* lib/base/prometheus.* tests/admin/check_metrics'),
    script('admin/ci_monitoring', 20, 'examples/monitoring lib/*/*metric* lib/base/prometheus.* tests/admin/alerts-test.yml'),
    script('daemon/ci_musl', 135, f'{BUILD_FILES} include lib tests/daemon/prog_crc32c.c'),
    script('storage/ci_quiet_topics', 20, f'{STORAGE} lib/housekeeping/compaction.c lib/controller/catch_up.c lib/controller/controller.c'),
    script('security/ci_tenants_cluster', 10, 'lib/*/*quota* lib/shard/throttle.c lib/broker/remote.c lib/delivery/dead_letters.c'),
    script('sql/ci_engine', 30, f'{BUILD_FILES} lib/sql lib/search tests/sql'),
    script('sql/ci_logic', 25, 'lib/sql tests/sql'),
    script('package/ci_image', 70, PACKAGES),
    script('package/ci_volumes', 50, 'lib/conf lib/datadir/kafka_env.c tools/package man/chronik-compose.7.in'),
    script('package/ci_outside', 265, PACKAGES),
    script('tools/ci_connect', 35, 'lib/coord lib/housekeeping/compaction.c tests/tools/connect.xml'),
    script('tools/ci_ctl', 70, 'server man/chronik-ctl.1.in tests/lib/ctl*'),
    script('tools/ci_operators', 30, f'{lib("kafka meta conf")} tests/tools/operators'),
    script('tools/ci_reassign', 25, f'{CLUSTER} lib/*/*reassign*'),
    script('tools/ci_rights', 20, f'{SECURITY} tests/tools/pom.xml'),
    script('tools/ci_streams', 25, 'lib/coord lib/log tests/tools/Streams.java'),
    script('tools/ci_tools', 55, f'{lib("kafka meta conf")} tests/tools/Tools.java tests/tools/*.txt tests/tools/pom.xml'),
    script('cluster/ci_founding', 40, 'lib/transport/bootstrap* lib/cluster/found.* lib/node/waiting.* lib/conf/pattern.* lib/datadir tests/cluster/pods.py'),
    script('cluster/ci_restarts', 40, 'lib/controller lib/transport/peer.c lib/shard/isr.* lib/node lib/rest/admin_* tests/cluster/pods.py'),
    script('cluster/ci_admission', 65, 'lib/controller lib/cluster tests/cluster/pods.py'),
    script('cluster/ci_change_rules', 120, 'lib/controller lib/shard/isr.* lib/rest/admin_* server/common/cluster* tests/cluster/pods.py'),
    script('cluster/ci_shrink', 45, 'lib/controller lib/rest/admin_nodes.c server/common/cluster* tests/cluster/pods.py'),
    script('deploy/ci_chart', 30, 'tools/deploy/chart tools/deploy/chart/README.md tools/deploy/render-example examples/kubernetes'),
    script('deploy/ci_stops', 160, 'tools/deploy/chart examples/kubernetes lib/controller/readiness.c lib/rest/admin_may_stop.* lib/rest/admin_status.*'),
    script('deploy/ci_helm', 240, 'tools/deploy/chart tools/package/Dockerfile lib/conf/pattern.* server/common/cluster*'),
    script('package/ci_wheel', 35, f'{BUILD_FILES} tools/package tools/testing examples/python tests/package/users'),
    script('package/ci_junit', 45, 'tools/package tools/testing tests/package/users'),
    script('package/ci_snap', 20, 'tools/package'),
    script('diff/ci_consumer_groups', 55, 'lib/coord lib/kafka/*consumer_group* tests/diff/*.java'),
    script('deploy/ci_operator_kinds', 120, 'tools/operator tools/deploy/k8s tools/deploy/chart'),
    script('deploy/ci_clouds', 280, 'tools/deploy/deploy-* tools/deploy/cloud tools/package/debian tests/deploy/clouds tests/lib/bare.py'),
    script('security/ci_oauth', 30, 'lib/oauth lib/kafka/login* lib/rest/login.c lib/rest/access.c lib/store/post.c server/ctl/token.c server/ctl/properties.c'),
    script('security/ci_delegation', 35, 'lib/auth lib/*/*tokens.* lib/kafka/login* tests/formats/delegation-directory.txt'),
    script('admin/ci_client_metrics', 15, 'lib/trace lib/meta/subscriptions.c lib/kafka/instances.c lib/kafka/handle_telemetry.c lib/kafka/logger.c'),
    script('security/ci_revocations', 40, f'{SECURITY} lib/oauth lib/request/fetch.c lib/delivery/call.c lib/kafka/request.c'),
    script('security/ci_token_bugs', 25, 'lib/auth lib/oauth lib/kafka/login* tests/security/ci_oauth tests/security/ci_delegation'),
    script('tools/ci_tokens', 95, 'lib/oauth lib/kafka/login* lib/kafka/handle_telemetry.c lib/*/*tokens.* tests/tools/Bearer.java tests/tools/secure-go'),
    script('tools/ci_streams_groups', 30, 'lib/coord lib/kafka/*streams_group* tests/tools/StreamsGroups.java'),
    script('daemon/ci_portable', 35, f'{BUILD_FILES} lib/base lib/io lib/wal server/chronikd tests/daemon/portable'),
    script('tools/ci_groups', 60, 'lib/coord lib/delivery lib/*/*share* tests/tools/Members.java tests/tools/members.py tests/tools/secure-go tests/tools/spring.xml'),
    script('schema/ci_registry', 8, f'{REGISTRY} server/ctl'),
    *(Step(f'registry-{name}', 25, f'CNK_TEST_SETUP={name} ' + SCRIPT.format('schema/ci_registry'), f'{REGISTRY} tests/schema/ci_registry', wide=False)
      for name in ('cluster', 'bystander', 'secure', 'store', 'shards')),
    script('schema/ci_registry_rights', 8, f'{REGISTRY} lib/rest/access.c'),
    script('schema/ci_registry_cluster', 60, f'{REGISTRY} lib/request'),
    script('cluster/ci_roles', 50, f'{CLUSTER} lib/conf'),
    script('cluster/ci_thirty_nodes', 30, CLUSTER),
    script('schema/ci_avro', 10, 'lib/schema tests/schema'),
    script('schema/ci_protobuf', 10, 'lib/schema tests/schema'),
    script('schema/ci_json', 10, 'lib/schema tests/schema'),
    script('cluster/ci_rack_reads', 50, f'{CLUSTER} lib/kafka/*fetch* lib/kafka/session.c tests/clients/in_rack tests/clients/franz-go'),
    script('clients/ci_serializers', 30, f'{REGISTRY} tests/clients/serializers'),
    *(Step(f'serializers-{name}', 10, f'CNK_TEST_SETUP={name} ' + SCRIPT.format('clients/ci_serializers'), f'{REGISTRY} tests/clients/*serializers', wide=False)
      for name in ('bystander', 'secure')),
    script('schema/ci_decoding', 20, lib('decode schema registry search index indexer query executor view') + ' server/ctl/decode.c tests/lib/orders.py'),
    Step('decoding-bystander', 35, 'CNK_TEST_SETUP=bystander ' + SCRIPT.format('schema/ci_decoding'), lib('decode registry query'), wide=False),
    script('storage/ci_moved_packs', 10, 'lib/tier lib/controller/snapshot_* tests/lib/copies.py'),
    script('admin/ci_console', 70, f'{lib("console rest")} server/ctl tests/admin/legible.py tests/lib/browser.py'),
    *(Step(name, 40, f'CNK_TEST_SETUP={kind} ' + SCRIPT.format('admin/ci_admin_changes'), lib('console rest') + ' tests/admin/ci_admin_changes', wide=False)
      for name, kind in (('admin/ci_admin_changes', 'shards'), ('admin-changes-bystander', 'bystander'))),
    script('cluster/ci_shards', 45, f'{SHARDS} lib/net/tls_stream.c'),
    Step('cluster-shards', 75, 'CNK_TEST_SHARDS=1,3,4 ' + SCRIPT.format('cluster/ci_cluster'), f'{SHARDS} lib/request', wide=False, steady=True),
    script('admin/ci_ctl_repairs', 30, 'server tests/lib/ctl*'),
    Step('ctl-repairs-bystander', 45, 'CNK_TEST_SETUP=bystander ' + SCRIPT.format('admin/ci_ctl_repairs'), 'server tests/*/*ctl*', wide=False),
    script('admin/ci_ctl_moves', 25, 'server/ctl lib/controller'),
    script('search/ci_query_nodes', 95, f'{CLUSTER} lib/indexer lib/query'),
    script('cluster/ci_full_nodes', 20, f'{CLUSTER} lib/admin'),
    Step('shards-tsan', 240, f'{TSAN} VARIANT=tsan build/tsan/bin/chronikd && CHRONIKD=$PWD/build/tsan/bin/chronikd ' + SCRIPT.format('cluster/ci_shards'),
         f'{SHARDS} lib/net/tls_stream.c tests/cluster/ci_shards'),
    script('deploy/ci_operator_source', 160, 'tools/operator tools/deploy/k8s tools/deploy/chart', wide=True),
]
# Compares what the suites of clients have left, so it comes last.
TABLE = Step('table', 2, 'tests/clients/table', '* *.md', gate=True)
STEPS = [*GATE, *BY_PATH, TABLE]


def unlisted() -> list[str]:
    """The scripts tests/*/ci_* that have no step. tests/lint/check_ci fails for each."""
    found = (os.path.relpath(path, f'{ROOT}/tests') for path in glob.glob(f'{ROOT}/tests/*/ci_*') if os.access(path, os.X_OK))
    return sorted(set(found) - {step.name for step in STEPS})
