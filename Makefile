# The build of Chronik, for GNU make. Read from top to bottom; nothing is hidden in included makefiles, but for
# build/config.mk, which ./configure writes.
#
#   make                  the library, the programs, the manual, in build/release/
#   make run ARGS='…'     installs what is missing, builds, starts a broker
#   make check            installs what is missing, builds, runs the tests; ONLY=NAME builds and runs one
#   make quick            the linters for the changed files, and the tests in C that link one of them
#   make coverage         runs the tests, and prints the line and branch coverage of each module of lib/; it takes ONLY=
#   make hunt             simulations, the model and the world with new seeds, and the fuzzers; at a low priority, until Ctrl-C or for MINUTES=
#   make check-release    all tests that .ci/run leaves out, or PART=product or PART=packages; it resumes, and takes ONLY=
#   make check-slow, check-asan, check-tsan, sim, fuzz, bench, check-long, lint
#   make update-manual    rewrites the parts of man/ that come from headers and from tables in the code
#   make install, uninstall, dist, clean      with prefix= and DESTDIR=
#   make package          Debian packages, a wheel, npm's packages, and a tarball with the sealed archive, in build/package/
#
# VARIANT=release|debug|test|asan|tsan|fuzz|coverage chooses the flags; each variant has a directory of its own under build/.
# WERROR=1 turns warnings into errors. `make` alone touches neither the network nor anything outside this directory.
# ./configure --without-sql --without-search --without-registry --without-links --without-testkit --without-console --without-http leave parts out: see lib/assembly/stubs/README.md.
# PORTABLE=1 takes the code for other systems on Linux, too: see "Ports" in lib/platform/io/README.md.

ifeq ($(filter grouped-target,$(.FEATURES)),)
$(error GNU make $(MAKE_VERSION) is too old; 4.3 is needed. On macOS: brew install make, and run gmake)
endif

.DELETE_ON_ERROR:
.SUFFIXES:
MAKEFLAGS += --no-builtin-rules

VARIANT ?= release
B       ?= build/$(VARIANT)

# One job for each processor, unless -j says otherwise. `make clean all` keeps its order.
ifeq ($(MAKELEVEL)$(filter clean distclean,$(MAKECMDGOALS)),0)
MAKEFLAGS += $(shell tr '\0' '\n' 2>/dev/null </proc/$$PPID/cmdline | grep -qE '^(-[a-zA-Z]*j|--jobs)' || echo -j$$(getconf _NPROCESSORS_ONLN))
endif

all:

# ---- goals that come before the configuration -----------------------------------------------------------------------

WRAPPERS := deps run check check-slow quick coverage check-asan check-tsan check-release check-long sim hunt fuzz bench package clean distclean help dist
GOALS    := $(or $(MAKECMDGOALS),all)
.PHONY: $(WRAPPERS)

help:
	@sed -n '4,/^$$/s/^# \{0,1\}//p' Makefile

deps:
	@tools/deps install build check

# A dry run counts the files to compile.
RUN_GOAL := --no-print-directory VARIANT=release build/release/bin/chronikd
run:
	@tools/deps install build
	@$(MAKE) -s $(RUN_GOAL) FILE_COUNT=$$($(MAKE) -n $(RUN_GOAL) | grep -c ' -c -o ')
	@exec build/release/bin/chronikd $(ARGS)

# tests/run calls make for the programs that it runs; the + hands this make's jobs on.
check check-slow quick:
	@tools/deps install build check
	+@tests/run --make --suite $(@:check-%=%) --only '$(ONLY)'

# The counts of a failed test hold, too.
coverage: export PYTHONPATH := $(CURDIR)/tests/coverage
coverage: export CNK_WORLD := $(CURDIR)/build/coverage/world/libworld.so
coverage: export CNK_TEST_SLOWNESS ?= 3
coverage:
	@tools/deps install build check ci postgresql model coverage
	@$(MAKE) --no-print-directory VARIANT=coverage all tests test-programs world
	@find build/coverage -name '*.gcda' -delete
	-@tests/run --variant coverage --suite coverage --only '$(ONLY)'
	@tests/coverage/report build/coverage

check-asan check-tsan: check-%:
	@tools/deps install build check
	+@tests/run --make --variant $* --suite unit --only '$(ONLY)'

# The seeds of tests/sim/seeds. With SIM_ARGS each simulation runs once with these, e.g. SIM_ARGS='--seeds 1000 --from 7'. With SEED=7
# that one alone, of sim_raft or of SIM=sim_wal, and what happens in it.
sim:
	@tools/deps install build check
ifdef SEED
	@$(MAKE) --no-print-directory VARIANT=test build/test/sim/$(or $(SIM),sim_raft)
	@build/test/sim/$(or $(SIM),sim_raft) --seeds 1 --from $(SEED) --trace $(SIM_ARGS)
else
	+@tests/run --make --suite sim --only '$(or $(SIM),$(ONLY))' -- $(SIM_ARGS)
endif

# The model and the world run copies, so a build meanwhile does not disturb them. SIM= runs only that simulation.
hunt: HOW_LONG = $(if $(MINUTES),--minutes $(MINUTES))
hunt:
	@tools/deps install build check $(if $(SIM),,model clang)
	@nice -n 19 $(MAKE) --no-print-directory VARIANT=test simulations $(if $(SIM),,all world)
ifdef SIM
	@exec tests/sim/hunt $(HOW_LONG) $(SIM)
else
	@nice -n 19 $(MAKE) --no-print-directory VARIANT=fuzz CC=clang WERROR= fuzzers
	@rm -rf build/hunt && mkdir build/hunt && cp -a build/test/bin build/test/libchronik.so* build/test/world/libworld.so build/hunt
	@CNK_BUILD=$(CURDIR)/build/hunt CNK_TEST_SLOWNESS=3 nice -n 10 tests/model/hunt --jobs 3 $(HOW_LONG) & model=$$!; \
	CNK_WORLD=build/hunt/libworld.so nice -n 19 tests/world/hunt $(HOW_LONG) & world=$$!; \
	nice -n 19 tests/fuzz/run --hunt build/fuzz/fuzz 20 & fuzzers=$$!; \
	trap : INT; tests/sim/hunt $(HOW_LONG); code=$$?; kill $$fuzzers 2>/dev/null; \
	for hunt in $$model $$world $$fuzzers; do wait $$hunt || code=1; done; exit $$code
endif

# build/round records which commands have passed at this commit.
check-release: export APT_CONFIG ?= $(CURDIR)/.ci/apt.conf
check-release: export CNK_TEST_SLOWNESS ?= 2
check-release: export CNK_TEST_SEED ?= 1
check-release:
	@tools/deps install build check clang ci postgresql model
	@$(MAKE) -s VARIANT=release all test-programs
	@$(MAKE) -s VARIANT=test tests world
	+@tests/run --make --suite $(or $(PART),release) --resume build/round --only '$(ONLY)'

check-long:
	@tools/deps install build check
	@$(MAKE) --no-print-directory VARIANT=release all test-programs
	@$(MAKE) --no-print-directory VARIANT=test tests
	@tests/run --build build --variant test --suite long

# FUZZ_TIME: seconds for each fuzzer.
fuzz:
	@tools/deps install build check clang
	@$(MAKE) --no-print-directory VARIANT=fuzz CC=clang fuzzers
	@tests/fuzz/run build/fuzz/fuzz $(or $(FUZZ_TIME),60)

bench:
	@tools/deps install build check
	@$(MAKE) --no-print-directory VARIANT=release all bench-programs
	@if [ -x tests/bench/run ]; then tests/bench/run build/release $(ARGS); \
	 else echo 'tests/bench/run is missing: there is no benchmark to run'; exit 1; fi

PACKAGE_DIR ?= build/package
package:
	@tools/deps install build package wheel
	@$(MAKE) --no-print-directory VARIANT=release all
	@tools/package/tarball '$(PACKAGE_DIR)'
	@tools/package/python_wheel.py '$(PACKAGE_DIR)'
	@tools/package/npm '$(PACKAGE_DIR)'
	@tools/package/deb '$(PACKAGE_DIR)'

clean:
	rm -rf build compile_commands.json autom4te.cache config.log config.status configure configure~
distclean: clean

# ---- configuration --------------------------------------------------------------------------------------------------

ifneq ($(filter-out $(WRAPPERS),$(GOALS)),)
include build/config.mk

# The headers that configure looks for, as far as they are installed: once one has come or gone, it looks again.
$(shell mkdir -p build; sed -n 's/^CNK_[A-Z]*.\[\([^],]*\.h\)\].*/\1/p' configure.ac | \
        while read -r h; do printf '\043if __has_include(<%s>)\n"%s"\n\043endif\n' "$$h" "$$h"; done | \
        cc -E -P -x c - >build/headers.$$$$ 2>/dev/null; \
        cmp -s build/headers.$$$$ build/headers && rm build/headers.$$$$ || mv build/headers.$$$$ build/headers)

# With the arguments of the last configure, and without this run's CC: what it finds holds for later runs too.
build/config.mk: configure config.mk.in build/headers
	@env -u CC ./configure --quiet $(CONFIGURE_ARGS)

configure: configure.ac
	@if command -v autoconf >/dev/null 2>&1; then autoconf; \
	 else echo 'autoconf is missing. Install it, or everything that is needed: make deps' >&2; exit 2; fi
endif

ifeq ($(origin CC),default)
CC := $(or $(CONFIG_CC),cc)
endif
prefix     ?= /usr/local
# The pkg-config file needs the whole name; and not every shell writes out ~ behind a =.
override prefix := $(abspath $(patsubst ~/%,$(HOME)/%,$(prefix)))
exec_prefix ?= $(prefix)
bindir     ?= $(exec_prefix)/bin
libdir     ?= $(exec_prefix)/lib
includedir ?= $(prefix)/include
mandir     ?= $(prefix)/share/man
bashdir    ?= $(prefix)/share/bash-completion/completions
zshdir     ?= $(prefix)/share/zsh/site-functions
fishdir    ?= $(prefix)/share/fish/vendor_completions.d
DESTDIR    ?=

# V=1 shows the commands as they are. With FILE_COUNT, each compiled file shows its number.
progress = $(and $(FILE_COUNT),$(filter CC,$(1)),$(eval BEGUN += .)[$(words $(BEGUN))/$(FILE_COUNT)])
say = $(if $(V),,@printf '  %-5s %s\n' $(1) '$(strip $(progress) $@)';)

# The interface only grows, so the soname does not follow the version: programs of earlier releases need no rebuild.
SOVERSION := 0.1

# ---- systems --------------------------------------------------------------------------------------------------------

# A cross build names its target's: make SYSTEM=Darwin.
SYSTEM := $(shell uname -s)
ifeq ($(SYSTEM),Darwin)
SHARED         := libchronik.dylib
SONAME         := libchronik.$(SOVERSION).dylib
SHARED_FLAGS    = -Wl,-install_name,@rpath/$(SONAME) -Wl,-exported_symbols_list,lib/chronik.exports
AS_NEEDED      := -Wl,-dead_strip_dylibs
ORIGIN         := @loader_path
CXX_LIBRARY    := -lc++
LEFT_OUT       := $(B)/bin/chronik-bench $(B)/without-bench examples/host_loop.c examples/log_loop.c
# There is no objcopy, so SQLite is linked like the other libraries.
SQLITE_OBJECTS  = $(SQLITE_CALLERS)
override LIBS_NEEDED += $(SQLITE_ARCHIVE)
else
SHARED         := libchronik.so
SONAME         := libchronik.so.$(SOVERSION)
SHARED_FLAGS    = -Wl,-soname,$(SONAME) -Wl,--version-script=lib/chronik.map $(if $(findstring -fsanitize,$(LDFLAGS)),,-Wl,-z,defs)
AS_NEEDED      := -Wl,--as-needed
ORIGIN         := $$ORIGIN
CXX_LIBRARY    := -lstdc++
WRAP_MARK      := -Wl,--wrap=_mark_point
WRAP_LOCKS     := -Wl,--wrap=pthread_mutex_lock,--wrap=pthread_mutex_trylock,--wrap=pthread_mutex_unlock,-u,__wrap_pthread_mutex_lock
SQLITE_OBJECTS := $(B)/obj/sqlite.o
endif

# ---- flags ----------------------------------------------------------------------------------------------------------

WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion $(if $(WERROR),-Werror)

# -g1 gives backtraces, and builds a fifth faster than -g. For variables in a debugger: TEST_DEBUG=-g, or ./configure CFLAGS=-g.
FLAGS_release := -O2 -g1 -fstack-protector-strong -D_FORTIFY_SOURCE=2
FLAGS_debug   := -O0 -g3
TEST_DEBUG    ?= -g1
FLAGS_test    := -O1 $(TEST_DEBUG) -DCNK_TEST_HOOKS
FLAGS_asan    := -O1 $(TEST_DEBUG) -DCNK_TEST_HOOKS -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=undefined
FLAGS_coverage := $(FLAGS_test) --coverage
# Tests look for gcc's __SANITIZE_THREAD__, which clang does not define.
FLAGS_tsan    := -O1 $(TEST_DEBUG) -DCNK_TEST_HOOKS -fno-omit-frame-pointer -fsanitize=thread -D__SANITIZE_THREAD__
# FUZZ_SANITIZE=undefined tries up to ten times as many inputs in the same time: for long searches, whose finds the usual
# build then replays.
FUZZ_SANITIZE ?= address,undefined
FLAGS_fuzz    := -O2 -g -DCNK_TEST_HOOKS -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,$(FUZZ_SANITIZE) -fno-sanitize-recover=undefined
ifeq ($(VARIANT)$(FLAGS_$(VARIANT)),$(VARIANT))
$(error VARIANT=$(VARIANT) is unknown; it is one of release, debug, test, asan, tsan, fuzz, coverage)
endif

CFLAGS   = $(strip $(FLAGS_$(VARIANT)) $(OWN_LEVEL) $(CONFIG_CFLAGS))
LDFLAGS := $(filter -fsanitize=% --coverage,$(FLAGS_$(VARIANT))) $(CONFIG_LDFLAGS) $(AS_NEEDED)
CCACHE  := $(shell command -v ccache)
export CCACHE_DEPEND ?= 1
COMPILE  = $(CC) -std=c11 -D_GNU_SOURCE -Iinclude -Ilib -I$(B)/gen $(WARNINGS) $(CFLAGS)

# Objects are made anew when the compiler or a flag has changed. Goals that only call make again do not know the flags.
ifdef VERSION
$(shell mkdir -p $(B); printf '%s\n' '$(COMPILE) $(LDFLAGS) $(VERSION)' >$(B)/flags.$$$$; \
        cmp -s $(B)/flags.$$$$ $(B)/flags && rm $(B)/flags.$$$$ || mv $(B)/flags.$$$$ $(B)/flags)
endif

# PORTABLE=1 changes these objects alone. The name of an empty file records the last choice.
PORTED := $(patsubst %,$(B)/obj/%.o,lib/assembly/multiprocess/socket lib/platform/base/process lib/platform/io/bell lib/platform/io/disk lib/platform/io/event lib/platform/io/file_system lib/platform/io/net lib/platform/io/system server/chronikd/fixture server/chronikd/fixture_options server/chronikd/signals tests/unit/test_io_event)
$(PORTED): private CFLAGS += $(if $(filter 1,$(PORTABLE)),-DCNK_PORTABLE)
$(PORTED): $(B)/calls.$(if $(filter 1,$(PORTABLE)),portable,native)
$(B)/calls.portable $(B)/calls.native:
	@rm -f $(B)/calls.*; touch $@

# ---- sources --------------------------------------------------------------------------------------------------------

# The folders and modules of each part that configure can leave out. Then lib/assembly/stubs/PART.c stands in for them.
OF_sql      := sql/*/*
OF_search   := search/query/* search/indexer/* search/elastic/*
OF_registry := schemas/*/*
OF_links    := links/*/*
OF_testkit  := testkit/*/*
OF_http     := http/*/*
OF_console  := http/console/*
OF_gateway  := http/gateway/*
ABSENT      := $(WITHOUT) $(if $(filter http registry,$(WITHOUT)),gateway)
# These go with the second of two parts.
if_both      = $(if $(filter-out $(WITHOUT),$(1)),,$(2))
OF_PAIRS    := $(call if_both,search sql,search/*/*) $(call if_both,search http,node/dispatch/append node/dispatch/recall)
# The records that HTTP reads need these in any build.
OF_ALL      := search/query/put search/match/date search/match/text
lib_files    = $(wildcard $(1:%=lib/%.c))
OMITTED     := $(filter-out $(call lib_files,$(OF_ALL)),$(call lib_files,assembly/stubs/* $(foreach part,$(ABSENT),$(OF_$(part))) $(OF_PAIRS)))

LIB_SOURCES     := $(sort $(filter-out $(OMITTED),$(wildcard lib/*/*/*.c)) $(ABSENT:%=lib/assembly/stubs/%.c))
# The files that include SQLite's header become one object with it.
SQLITE_CALLERS  := $(patsubst %.c,$(B)/obj/%.o,$(shell grep -l 'include <sqlite3.h>' lib/sql/engine/*.c))
LIB_OBJECTS     := $(filter-out $(SQLITE_CALLERS),$(LIB_SOURCES:%.c=$(B)/obj/%.o)) $(if $(filter sql,$(WITHOUT)),,$(SQLITE_OBJECTS))
MUTATIONS       := $(if $(findstring CNK_TEST_HOOKS,$(FLAGS_$(VARIANT))),$(wildcard tests/mutations/*.txt))
LIB_OBJECTS     += $(if $(MUTATIONS),$(B)/obj/tests/mutations/switches.o)
# Each program is a folder of server/. chronikd and chronik-ctl share server/common/.
server_objects   = $(patsubst %.c,$(B)/obj/%.o,$(sort $(wildcard $(1:%=server/%/*.c))))
DAEMON_OBJECTS  := $(call server_objects,chronikd common) $(if $(filter coverage,$(VARIANT)),$(B)/obj/tests/coverage/dump.o)
CTL_OBJECTS     := $(call server_objects,ctl kafka_tools common)
BENCH_OBJECTS   := $(call server_objects,bench)
DAEMON          := $(B)/bin/chronikd
BENCH           := $(if $(filter yes,$(HAVE_RDKAFKA)),$(filter-out $(LEFT_OUT),$(B)/bin/chronik-bench))
CTL             := $(if $(CTL_LIBS),$(B)/bin/chronik-ctl)
EXAMPLE_SOURCES := $(filter-out $(LEFT_OUT),$(sort $(wildcard examples/*.c)))
EXAMPLES        := $(EXAMPLE_SOURCES:examples/%.c=$(B)/examples/%)
# tests/sim/sim_*.c are programs; the other files there are the simulated world, which every test may link.
SIM_SOURCES     := $(sort $(filter-out tests/sim/sim_%.c,$(wildcard tests/sim/*.c)))
SIM_OBJECTS     := $(SIM_SOURCES:%.c=$(B)/obj/%.o)
UNIT_TESTS      := $(patsubst tests/unit/%.c,$(B)/unit/%,$(sort $(wildcard tests/unit/test_*.c)))
SIM_TESTS       := $(patsubst tests/sim/%.c,$(B)/sim/%,$(sort $(wildcard tests/sim/sim_*.c)))
FUZZ_NAMES      := $(patsubst tests/fuzz/%.c,%,$(sort $(wildcard tests/fuzz/fuzz_*.c)))
# Other test programs in C (clients, oracles, tools of tests): tests/<suite>/prog_*.c.
TEST_PROGRAMS   := $(patsubst tests/%.c,$(B)/%,$(sort $(wildcard tests/*/prog_*.c)))
BENCH_PROGRAMS  := $(patsubst tests/%.c,$(B)/%,$(sort $(wildcard tests/bench/bench_*.c)))

# Test builds compile these folders, which seldom run for each record, with -Og, which saves time.
UNHURRIED := admin admin_routes backup conf console controller datadir erase link meta registry rest store telemetry wiring
ifneq ($(filter test asan,$(VARIANT)),)
$(patsubst %.c,$(B)/obj/%.o,$(call lib_files,$(UNHURRIED:%=*/%/*))) $(DAEMON_OBJECTS): private OWN_LEVEL := -Og
endif

# Public headers; those of lib/ that are not for installation stay where they are.
HEADERS := $(sort $(wildcard include/chronik/*.h))

.PHONY: all lib programs completion tests test-objects test-programs simulations world fuzzers examples manual update-manual bench-programs lint install uninstall
all: lib programs manual completion $(B)/chronik.pc
lib: $(B)/libchronik.a $(B)/$(SHARED)
programs: $(DAEMON) $(B)/bin/chronik-backup $(or $(BENCH),$(filter-out $(LEFT_OUT),$(B)/without-bench)) $(or $(CTL),$(B)/without-ctl)
examples: $(EXAMPLES)
tests: $(UNIT_TESTS) $(SIM_TESTS) $(FUZZ_NAMES:%=$(B)/fuzz/replay_%) $(TEST_PROGRAMS) $(EXAMPLES) $(B)/$(SHARED)
test-programs: $(TEST_PROGRAMS) $(EXAMPLES) $(B)/$(SHARED)
test-objects: $(patsubst %.c,$(B)/obj/%.o,$(wildcard tests/unit/*.c tests/sim/sim_*.c tests/fuzz/*.c)) $(B)/libsim.a $(B)/libchronik.a
simulations: $(SIM_TESTS)
world: $(B)/world/libworld.so
fuzzers: $(FUZZ_NAMES:%=$(B)/fuzz/%)
bench-programs: $(BENCH_PROGRAMS)

# ---- generated code -------------------------------------------------------------------------------------------------
# lib/<folder>/<module>/gen/<name>.c are programs that run on the machine that builds. Their results go to $(B)/gen/<folder>/<module>/.
# A cross build names that machine's compiler in BUILD_CC.

SCHEMAS     := $(sort $(wildcard lib/broker/protocol/schema/*.schema))
PAGE        := $(sort $(wildcard lib/http/console/web/*.html lib/http/console/web/*.js lib/http/console/web/*.css))
GEN_SOURCES := $(if $(SCHEMAS),$(B)/gen/broker/protocol/messages.c) $(if $(filter console,$(WITHOUT)),,$(B)/gen/http/console/page_files.c) $(B)/gen/platform/base/parts.c
GEN_HEADERS := $(if $(SCHEMAS),$(B)/gen/broker/protocol/messages.h)
GEN_OBJECTS := $(GEN_SOURCES:$(B)/gen/%.c=$(B)/obj/gen/%.o)

$(B)/gen/broker/protocol/messages.c $(B)/gen/broker/protocol/messages.h &: $(B)/host/broker/protocol/gen/schemagen $(SCHEMAS)
	@mkdir -p $(B)/gen/broker/protocol
	$(call say,GEN)$(B)/host/broker/protocol/gen/schemagen $(B)/gen/broker $(SCHEMAS)
	@touch $(B)/gen/broker/protocol/messages.c $(B)/gen/broker/protocol/messages.h

$(B)/gen/http/console/page_files.c: $(B)/host/http/console/gen/embed $(PAGE)
	@mkdir -p $(@D)
	$(call say,GEN)$(B)/host/http/console/gen/embed $@ $(PAGE)

# No other object depends on the parts. This one has the libraries linked again when they change.
$(B)/gen/platform/base/parts.c: build/config.mk Makefile
	@mkdir -p $(@D)
	$(call say,GEN)printf '#include "platform/base/parts.h"\nconst unsigned cnk_parts_left_out = 0%s;\n' "$$(echo '$(WITHOUT:%= | CNK_PART_%)' | tr a-z A-Z)" >$@

$(B)/host/%: lib/%.c $(B)/flags
	@mkdir -p $(@D)
	$(call say,LINK)$(or $(BUILD_CC),$(CONFIG_CC)) -std=c11 -D_GNU_SOURCE -O1 -g -Wall -Wextra -Iinclude -Ilib -MMD -MP -MF $@.d -o $@ $<

# ---- the library ----------------------------------------------------------------------------------------------------

$(B)/obj/lib/%.o: lib/%.c $(B)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)$(CCACHE) $(COMPILE) -DCNK_VERSION='"$(VERSION)"' -fPIC -fvisibility=hidden -MMD -MP -c -o $@ $<
# A build with test hooks compiles a copy of each source that has planted bugs: see tests/mutations/README.md.
MUTATED := $(if $(MUTATIONS),$(shell grep -h '^lib/' $(MUTATIONS)))
$(MUTATED:%=$(B)/mutated/%): $(B)/mutated/%: % $(MUTATIONS) tests/mutations/apply
	@mkdir -p $(@D)
	$(call say,GEN)tests/mutations/apply $< $@
$(MUTATED:%.c=$(B)/obj/%.o): $(B)/obj/%.o: $(B)/mutated/%.c $(B)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)$(CCACHE) $(COMPILE) -Itests -DCNK_VERSION='"$(VERSION)"' -fPIC -fvisibility=hidden -MMD -MP -c -o $@ $<
$(B)/obj/tests/mutations/switches.o: OWN_FLAGS = -fPIC -fvisibility=hidden
$(B)/obj/gen/%.o: $(B)/gen/%.c $(B)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)$(CCACHE) $(COMPILE) -fPIC -fvisibility=hidden -MMD -MP -c -o $@ $<
$(B)/obj/tests/%.o: tests/%.c $(B)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)$(CCACHE) $(COMPILE) $(OWN_FLAGS) -Itests -MMD -MP -c -o $@ $<
# Optimizing this code takes longer than running it.
$(foreach folder,tests/unit tests/fuzz server/ctl server/kafka_tools,build/test/obj/$(folder)/%.o build/asan/obj/$(folder)/%.o): private OWN_LEVEL := -O0
$(B)/obj/server/%.o: server/%.c $(B)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)$(CCACHE) $(CC) -std=c11 -D_GNU_SOURCE -Iinclude -Ilib -Iserver -I$(B)/gen -DCNK_VERSION='"$(VERSION)"' $(WARNINGS) $(CFLAGS) -MMD -MP -c -o $@ $<
$(B)/obj/examples/%.o: examples/%.c $(B)/flags
	@mkdir -p $(@D)
	$(call say,CC)$(CCACHE) $(CC) -std=c11 -D_GNU_SOURCE -Iinclude $(WARNINGS) $(CFLAGS) -MMD -MP -c -o $@ $<

# SQLite's symbols become local, so that a host may have a SQLite of its own. Its JSON must not follow the host's locale.
$(B)/obj/sqlite.o: $(SQLITE_CALLERS) $(SQLITE_ARCHIVE)
	$(call say,LINK)$(CONFIG_CC) -r -nostdlib -o $@ $(SQLITE_CALLERS) $(SQLITE_ARCHIVE)
	@$$($(CONFIG_CC) -print-prog-name=objcopy) --wildcard --localize-symbol='sqlite3*' --redefine-sym strtod=cnk_strtod $@
$(B)/obj/sqlite.o: build/config.mk

# ./configure --with-sqlite=sqlite3.c. These are the options of Debian's build that statements can notice.
ifdef SQLITE_SOURCE
SQLITE_OPTIONS := $(addprefix -DSQLITE_,ENABLE_MATH_FUNCTIONS LIKE_DOESNT_MATCH_BLOBS SOUNDEX OMIT_LOAD_EXTENSION)
build/sqlite3.o: $(SQLITE_SOURCE) build/config.mk
	$(call say,CC)$(CCACHE) $(CONFIG_CC) -O2 $(CONFIG_CFLAGS) $(SQLITE_OPTIONS) -w -fPIC -fvisibility=hidden -c -o $@ $<
$(CURDIR)/build/libsqlite3.a: build/sqlite3.o
	$(call say,AR)$(AR) rcs $@ $<
$(B)/libchronik.a $(B)/$(SONAME): | $(SQLITE_ARCHIVE)
endif

$(B)/libchronik.a: $(LIB_OBJECTS) $(GEN_OBJECTS)
	@rm -f $@
	$(call say,AR)$(AR) rcs $@ $^

# The map lists what is exported: chronik_*, and nothing else.
$(B)/$(SONAME): $(LIB_OBJECTS) $(GEN_OBJECTS) lib/chronik.map
	$(call say,LINK)$(CC) -shared $(SHARED_FLAGS) -o $@ $(LIB_OBJECTS) $(GEN_OBJECTS) $(LDFLAGS) $(LIBS_NEEDED)
$(B)/$(SHARED): $(B)/$(SONAME)
	$(call say,LN)ln -sf $(SONAME) $@

# ---- programs and tests ---------------------------------------------------------------------------------------------

# These test programs include chronikd's main.c.
$(B)/obj/tests/crash/prog_broken_chronikd.o $(B)/obj/tests/cluster/prog_producing_chronikd.o $(B)/obj/tests/security/prog_mistaken_chronikd.o: OWN_FLAGS = -Iserver
$(B)/crash/prog_broken_chronikd $(B)/cluster/prog_producing_chronikd $(B)/security/prog_mistaken_chronikd: $(filter-out %/main.o,$(DAEMON_OBJECTS))

$(DAEMON): $(DAEMON_OBJECTS) $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $(filter %.o,$^) $(B)/libchronik.a $(LDFLAGS) $(LIBS_NEEDED)

$(B)/bin/chronik-backup: | $(B)/bin/chronikd
	$(call say,LN)ln -sf chronikd $@

$(B)/bin/chronik-bench: $(BENCH_OBJECTS) $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $(BENCH_OBJECTS) $(B)/libchronik.a $(LDFLAGS) -lrdkafka -lpthread
$(B)/without-bench: $(B)/flags
	@echo 'chronik-bench is left out: librdkafka is missing (Debian: librdkafka-dev; or: make deps)'; touch $@

$(B)/bin/chronik-ctl: $(CTL_OBJECTS) $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $(CTL_OBJECTS) $(B)/libchronik.a $(LDFLAGS) $(CTL_LIBS) $(LIBS_NEEDED)
$(B)/without-ctl: $(B)/flags
	@echo 'chronik-ctl is left out: librdkafka or OpenSSL is missing (Debian: librdkafka-dev, libssl-dev; or: make deps)'; touch $@

# The examples use the shared library, as a host would.
$(EXAMPLES): $(B)/examples/%: $(B)/obj/examples/%.o $(B)/$(SHARED)
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $< -L$(B) -lchronik -Wl,-rpath,'$(ORIGIN)/..' $(LDFLAGS) -lpthread

$(B)/libsim.a: $(SIM_OBJECTS)
	@rm -f $@
	$(call say,AR)$(AR) rcs $@ $^

TEST_LIBS = $(B)/libsim.a $(B)/libchronik.a $(TEST_LDFLAGS) $(LDFLAGS) $(LIBS_NEEDED)
$(UNIT_TESTS): $(B)/unit/%: $(B)/obj/tests/unit/%.o $(if $(WRAP_MARK),$(B)/obj/tests/unit/mark_point.o) $(B)/libsim.a $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $(filter %.o,$^) $(WRAP_MARK) $(TEST_LIBS) $(CHECK_LIBS)
$(SIM_TESTS): $(B)/sim/%: $(B)/obj/tests/sim/%.o $(B)/libsim.a $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $< $(WRAP_LOCKS) $(WRAP_LOOP:%=-Wl,--wrap=%) $(TEST_LIBS) $(CHECK_LIBS)
# These simulations run the library's own loop. tests/sim/real_loop.c replaces what lies below it.
$(B)/sim/sim_wal $(B)/sim/sim_broker: private WRAP_LOOP := clock_gettime cnk_wakeup_send cnk_wakeup_take \
    $(addprefix event_,assign add del active base_loop base_loopbreak) $(addprefix cnk_standin_,new leave took_over return)
$(FUZZ_NAMES:%=$(B)/fuzz/replay_%): $(B)/fuzz/replay_%: $(B)/obj/tests/fuzz/%.o $(B)/obj/tests/fuzz/replay_main.o $(B)/libsim.a $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $< $(B)/obj/tests/fuzz/replay_main.o $(TEST_LIBS)
# gold warns of each local symbol in the ASan runtime of clang.
$(FUZZ_NAMES:%=$(B)/fuzz/%): $(B)/fuzz/%: $(B)/obj/tests/fuzz/%.o $(B)/libsim.a $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -fsanitize=fuzzer -o $@ $< $(filter-out -fuse-ld=gold,$(TEST_LIBS))
$(TEST_PROGRAMS) $(BENCH_PROGRAMS): $(B)/%: $(B)/obj/tests/%.o $(B)/libsim.a $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $(filter %.o,$^) $(TEST_LIBS) $(if $(filter yes,$(HAVE_RDKAFKA)),-lrdkafka)
$(B)/bench/bench_shared: private TEST_LIBS += -lsqlite3

# tests/world/README.md. The library and libevent become one object, in which each function that has a wrapper is replaced.
WORLD_OBJECTS := $(patsubst %.c,$(B)/obj/%.o,$(sort $(wildcard tests/world/*.c)))
$(WORLD_OBJECTS): OWN_FLAGS = -fPIC -fno-semantic-interposition
$(B)/world/wrapped.o: $(LIB_OBJECTS) $(GEN_OBJECTS) $(WORLD_OBJECTS)
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -r -nostdlib -o $@ $(LIB_OBJECTS) $(GEN_OBJECTS) -l:libevent_core.a \
	    $$(nm $(WORLD_OBJECTS) | sed -n 's/.* [BDT] __wrap_/-Wl,--wrap=/p')
$(B)/world/libworld.so: $(B)/world/wrapped.o tests/world/world.map
	$(call say,LINK)$(CC) -shared -Wl,--version-script=tests/world/world.map -o $@ $< $(WORLD_OBJECTS) $(LDFLAGS) $(LIBS_NEEDED)

lint:
	@$(MAKE) --no-print-directory VARIANT=release all
	@tests/run --build build --variant release --suite lint
	@tests/lint/ci_tidy

# ---- manual ---------------------------------------------------------------------------------------------------------

MANUAL := $(patsubst man/%.md,$(B)/man/%,$(filter-out $(if $(BENCH),,man/chronik-bench.%) $(if $(CTL),,man/chronik-ctl.% man/chronik-kafka-tools.%),$(wildcard man/*.[1-8].md)))
# Each public header is a page, and each of its functions a link to that page.
HEADER_PAGES := $(filter %.h.3,$(MANUAL))
# These programs print the tables of options, of files, of SQL's functions and of routes. tests/lint/check_manual.py compares the pages with them.
ROWS := $(addprefix $(B)/rows/,$(filter-out $(WITHOUT),conf files sql http))
manual: $(MANUAL) $(ROWS)
$(MANUAL): $(B)/man/%: man/%.md tools/manual/roff.awk $(B)/flags
	@mkdir -p $(@D)
	$(call say,GEN)LC_ALL=C awk -v version=$(VERSION) -f tools/manual/roff.awk $< >$@
$(B)/rows/conf: $(B)/obj/lib/platform/conf/gen/rows.o
$(B)/rows/files: $(B)/obj/lib/platform/io/gen/rows.o
$(B)/rows/sql: $(B)/obj/lib/sql/engine/gen/rows.o
$(B)/rows/http: $(B)/obj/lib/assembly/wiring/gen/rows.o
$(ROWS): $(B)/libchronik.a
	@mkdir -p $(@D)
	$(call say,LINK)$(CC) -o $@ $(filter %.o,$^) $(B)/libchronik.a $(LDFLAGS) $(LIBS_NEEDED)
update-manual: $(ROWS) $(BENCH) $(CTL)
	@tools/manual/update $(B)

# ---- completion in shells, pkg-config, CMake ------------------------------------------------------------------------

COMPLETION := $(if $(CTL),$(addprefix $(B)/completion/,chronik-ctl.bash _chronik-ctl chronik-ctl.fish))
completion: $(COMPLETION)
$(B)/completion/_chronik-ctl: SHELL_NAME = zsh
$(COMPLETION): $(B)/bin/chronik-ctl
	@mkdir -p $(@D)
	$(call say,GEN)$(B)/bin/chronik-ctl completion $(or $(SHELL_NAME),$(subst .,,$(suffix $@))) >$@

# Programs find the library where the loader does not look; static ones need C++'s library for snappy.
RPATH   = $(if $(filter /usr/lib% /lib%,$(libdir)),,-Wl,-rpath,$${libdir})
FILL_IN = sed -e 's|@prefix@|$(prefix)|; s|@libdir@|$(libdir)|; s|@includedir@|$(includedir)|; s|@VERSION@|$(VERSION)|' \
              -e 's|@LIBS@|$(LIBS_NEEDED) $(CXX_LIBRARY) -lm|; s|@RPATH@|$(RPATH)|; s|@SONAME@|$(SONAME)|; s| *$$||'
CMAKE_FILES := ChronikConfig.cmake ChronikConfigVersion.cmake
$(B)/chronik.pc: pkgconfig/chronik.pc.in $(B)/flags
	$(call say,GEN)$(FILL_IN) $< >$@

# ---- install, dist --------------------------------------------------------------------------------------------------

install: all
	install -d $(DESTDIR)$(bindir) $(DESTDIR)$(libdir)/pkgconfig $(DESTDIR)$(libdir)/cmake/Chronik $(DESTDIR)$(includedir)/chronik
	install -m 755 $(DAEMON) $(BENCH) $(CTL) $(DESTDIR)$(bindir)
	ln -sf chronikd $(DESTDIR)$(bindir)/chronik-backup
	install -m 644 $(B)/libchronik.a $(DESTDIR)$(libdir)
	install -m 755 $(B)/$(SONAME) $(DESTDIR)$(libdir)/$(SONAME)
	ln -sf $(SONAME) $(DESTDIR)$(libdir)/$(SHARED)
	install -m 644 $(HEADERS) $(DESTDIR)$(includedir)/chronik
	$(FILL_IN) pkgconfig/chronik.pc.in >$(DESTDIR)$(libdir)/pkgconfig/chronik.pc
	for f in $(CMAKE_FILES); do $(FILL_IN) pkgconfig/$$f.in >$(DESTDIR)$(libdir)/cmake/Chronik/$$f || exit 1; done
	for m in $(MANUAL); do s=$${m##*.}; install -d $(DESTDIR)$(mandir)/man$$s && install -m 644 $$m $(DESTDIR)$(mandir)/man$$s || exit 1; done
	for m in $(HEADER_PAGES); do for f in $$(grep '^\.SS' $$m | tr ' ' '\n' | sed -n 's/().*//p'); do ln -sf $${m##*/} $(DESTDIR)$(mandir)/man3/$$f.3 || exit 1; done; done
ifneq ($(CTL),)
	install -d $(DESTDIR)$(bashdir) $(DESTDIR)$(zshdir) $(DESTDIR)$(fishdir)
	install -m 644 $(B)/completion/chronik-ctl.bash $(DESTDIR)$(bashdir)/chronik-ctl
	install -m 644 $(B)/completion/_chronik-ctl $(DESTDIR)$(zshdir)
	install -m 644 $(B)/completion/chronik-ctl.fish $(DESTDIR)$(fishdir)
endif
	@[ -n '$(DESTDIR)' ] || [ "$$(id -u)" != 0 ] || ldconfig || true

uninstall:
	rm -f $(patsubst $(B)/bin/%,$(DESTDIR)$(bindir)/%,$(DAEMON) $(BENCH) $(CTL)) $(DESTDIR)$(libdir)/libchronik.a $(DESTDIR)$(libdir)/$(SONAME) \
	    $(DESTDIR)$(bindir)/chronik-backup $(DESTDIR)$(libdir)/$(SHARED) $(DESTDIR)$(libdir)/pkgconfig/chronik.pc \
	    $(HEADERS:include/%=$(DESTDIR)$(includedir)/%) $(foreach m,$(notdir $(MANUAL)),$(DESTDIR)$(mandir)/man$(lastword $(subst ., ,$m))/$m) \
	    $(DESTDIR)$(bashdir)/chronik-ctl $(DESTDIR)$(zshdir)/_chronik-ctl $(DESTDIR)$(fishdir)/chronik-ctl.fish
	rm -f $(CMAKE_FILES:%=$(DESTDIR)$(libdir)/cmake/Chronik/%)
	-find $(DESTDIR)$(mandir)/man3/ -lname 'chronik_*.h.3' -delete
	-rmdir $(DESTDIR)$(includedir)/chronik $(DESTDIR)$(libdir)/cmake/Chronik

# What git knows, and a ready-made configure.
dist:
	@tools/dist

# ---- for editors, and for clang-tidy --------------------------------------------------------------------------------

ALL_SOURCES := $(sort $(wildcard lib/*/*/*.c)) $(wildcard server/*/*.c) $(EXAMPLE_SOURCES) $(wildcard tests/*/*.c)
compile_commands.json build/tidy/compile_commands.json: $(B)/flags $(ALL_SOURCES) $(GEN_HEADERS)
	@mkdir -p $(@D)
	@{ printf '['; sep=; for f in $(ALL_SOURCES); do \
	    printf '%s\n{"directory":"%s","file":"%s","command":"%s"}' "$$sep" '$(CURDIR)' "$$f" '$(COMPILE) -Itests -Iserver -DCNK_VERSION=\\\"$(VERSION)\\\" -c '"$$f"; sep=,; \
	done; printf '\n]\n'; } >$@

-include $(LIB_SOURCES:%.c=$(B)/obj/%.d) $(GEN_OBJECTS:.o=.d) $(wildcard $(B)/obj/*/*.d $(B)/obj/*/*/*.d $(B)/obj/lib/*/*/gen/*.d $(B)/host/*/*/*/*.d)
