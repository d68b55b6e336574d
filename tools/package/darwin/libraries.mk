# Compiles chronikd's libraries for macOS into the working directory. tools/package/macos sets SOURCES, ZIG and FLAGS.
# Nothing is probed: there is one target system, and it cannot run a probe here.
.DELETE_ON_ERROR:
HERE := $(dir $(lastword $(MAKEFILE_LIST)))
vpath %.c $(SOURCES)
vpath %.cc $(SOURCES) $(HERE)
objects = $(patsubst $(SOURCES)/%.c,%.o,$(wildcard $(addprefix $(SOURCES)/,$(1))))

OBJECTS := $(patsubst %,snappy/%.o,snappy snappy-c snappy-sinksource) runtime.o \
           $(call objects,$(patsubst %,libzstd/lib/%/*.c,common compress decompress) lz4/lib/*.c mbedtls/library/*.c) \
           $(patsubst %,zlib/%.o,adler32 compress crc32 deflate inffast inflate inftrees trees uncompr zutil) \
           $(patsubst %,libevent/%.o,event evmap evthread evutil evutil_rand evutil_time kqueue log poll signal)
HEADERS := libevent/include/event2 mbedtls/include/mbedtls mbedtls/include/psa zlib/zlib.h zlib/zconf.h libzstd/lib/zstd.h \
           libzstd/lib/zstd_errors.h lz4/lib/lz4frame.h snappy/snappy-c.h sqlite3/sqlite3.h

# macOS 12, in the words of libevent's configure.
EVENT_HAVE := ARC4RANDOM ARC4RANDOM_BUF ARPA_INET_H CLOCK_GETTIME ERRNO_H FCNTL FCNTL_H GETADDRINFO GETEGID GETEUID GETIFADDRS \
              GETPROTOBYNUMBER GETSERVBYNAME GETTIMEOFDAY IFADDRS_H INET_NTOP INET_PTON INTTYPES_H ISSETUGID KQUEUE NANOSLEEP NETDB_H \
              NETINET_IN_H NETINET_TCP_H PIPE POLL POLL_H PTHREADS SA_FAMILY_T SETFD SIGACTION STDDEF_H STDINT_H STDLIB_H STRLCPY STRTOLL \
              STRUCT_ADDRINFO STRUCT_IN6_ADDR STRUCT_SOCKADDR_IN6 STRUCT_SOCKADDR_IN6_SIN6_LEN STRUCT_SOCKADDR_IN_SIN_LEN \
              STRUCT_SOCKADDR_STORAGE STRUCT_SOCKADDR_STORAGE_SS_FAMILY SYS_EVENT_H SYS_SOCKET_H SYS_STAT_H SYS_TIME_H SYS_TYPES_H \
              TIMERADD TIMERCLEAR TIMERISSET UINT8_T UINT16_T UINT32_T UINT64_T UINTPTR_T UNISTD_H WORKING_KQUEUE __func__
EVENT_SIZES := SHORT 2 INT 4 LONG 8 LONG_LONG 8 OFF_T 8 SIZE_T 8 TIME_T 8 VOID_P 8

libevent/%.o: OWN = -I$(SOURCES)/libevent/compat
libzstd/%.o:  OWN = -DZSTD_DISABLE_ASM
lz4/%.o:      OWN = -DXXH_NAMESPACE=LZ4_
snappy/%.o:   OWN = -DHAVE_BUILTIN_CTZ -DHAVE_BUILTIN_EXPECT
sqlite3/%.o:  OWN = -DSQLITE_ENABLE_MATH_FUNCTIONS -DSQLITE_ENABLE_LOCKING_STYLE=0 -DSQLITE_WITHOUT_ZONEMALLOC -DSQLITE_OMIT_LOAD_EXTENSION \
                    -DSQLITE_LIKE_DOESNT_MATCH_BLOBS -DSQLITE_SOUNDEX
# zutil.h takes macOS for the classic Mac OS, and would define fdopen away.
zlib/%.o:     OWN = -Dfdopen=fdopen

all: libsqlite3.a libraries.a
libsqlite3.a: sqlite3/sqlite3.o
libraries.a: $(OBJECTS)
libsqlite3.a libraries.a:
	$(ZIG) ar qcs $@ $^

include/made:
	mkdir -p include
	cp -r $(HEADERS:%=$(SOURCES)/%) include
	sed -i -E 's,^//(#define MBEDTLS_THREADING_(C|PTHREAD))$$,\1,' include/mbedtls/config.h
	sed -E 's/\$$\{HAVE_SYS_UIO_H_01\}/1/' $(SOURCES)/snappy/snappy-stubs-public.h.in >include/snappy-stubs-public.h
	printf '#define EVENT__HAVE_%s 1\n' $(EVENT_HAVE) >include/event2/event-config.h
	printf '#define EVENT__SIZEOF_%s %s\n' $(EVENT_SIZES) >>include/event2/event-config.h
	grep -E '^#define EVENT__(NUMERIC_)?VERSION ' $(SOURCES)/libevent/WIN32-Code/nmake/event2/event-config.h >>include/event2/event-config.h
	touch include/evconfig-private.h $@

%.o: %.c | include/made
	mkdir -p $(@D)
	$(ZIG) cc $(FLAGS) $(OWN) -std=gnu11 -fvisibility=hidden -w -Iinclude -c -o $@ $<
%.o: %.cc | include/made
	mkdir -p $(@D)
	$(ZIG) c++ $(FLAGS) $(OWN) -std=c++11 -fno-exceptions -fno-rtti -DNDEBUG -U_LIBCPP_HARDENING_MODE \
	    -D_LIBCPP_HARDENING_MODE=_LIBCPP_HARDENING_MODE_NONE -fvisibility=hidden -w -Iinclude -c -o $@ $<
