# Finds out what this machine has, and writes it to build/config.mk. It decides nothing else: the Makefile builds.
AC_INIT([chronik], [0.2.0], [], [chronik])
AC_CONFIG_SRCDIR([lib/layers])
AC_PREREQ([2.69])

test -n "$CFLAGS" || CFLAGS=   # the Makefile has the defaults
user_cflags=$CFLAGS
AC_PROG_CC
CFLAGS=$user_cflags

dnl Decimals and hashes need 128-bit integers, and files need 64-bit offsets.
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[__int128 wide; _Static_assert(sizeof(void *) == 8, "");]])], [],
  [AC_MSG_ERROR([Chronik needs a 64-bit system, such as x86-64 or arm64. On a Raspberry Pi, install the 64-bit OS.])])

dnl NEED(header, function, library, name): a library that the build cannot do without.
AC_DEFUN([CNK_NEED], [
  cnk_missing=no
  AC_CHECK_HEADER([$1], [], [cnk_missing=yes])
  AS_IF([test $cnk_missing = no], [AC_CHECK_LIB([$3], [$2], [LIBS_NEEDED="$LIBS_NEEDED -l$3"], [cnk_missing=yes])])
  AS_IF([test $cnk_missing = yes], [MISSING="$MISSING $4"])])

dnl Before its libraries are looked for, since version 4 has other ones. Handshakes run in several threads with one key.
AC_CHECK_HEADER([mbedtls/version.h], [
  AC_COMPILE_IFELSE([AC_LANG_SOURCE([[#include <mbedtls/version.h>
    #if MBEDTLS_VERSION_NUMBER < 0x021C0000 || MBEDTLS_VERSION_NUMBER >= 0x04000000
    #error
    #endif
    int fits;]])], [],
    [cnk_version=`printf '#include <mbedtls/version.h>\nMBEDTLS_VERSION_STRING\n' | $CC $CPPFLAGS $CFLAGS -E -P - 2>/dev/null | tail -n 1 | tr -d '"'`
     AC_MSG_ERROR([mbedtls $cnk_version is not supported. Install mbedtls 2.28 or 3.x, and name its place with CFLAGS and LDFLAGS.])])
  AC_COMPILE_IFELSE([AC_LANG_SOURCE([[#include <mbedtls/version.h>
    #if !defined(MBEDTLS_THREADING_C) || !defined(MBEDTLS_THREADING_PTHREAD)
    #error
    #endif
    int fits;]])], [],
    [AC_MSG_ERROR([this mbedtls is not safe for threads. Build it with MBEDTLS_THREADING_C and MBEDTLS_THREADING_PTHREAD.])])])

LIBS_NEEDED=
MISSING=
CNK_NEED([event2/event.h], [event_base_new], [event_core], [libevent])
CNK_NEED([zlib.h], [inflate], [z], [zlib])
CNK_NEED([zstd.h], [ZSTD_decompressStream], [zstd], [zstd])
CNK_NEED([lz4frame.h], [LZ4F_decompress], [lz4], [lz4])
CNK_NEED([snappy-c.h], [snappy_compress], [snappy], [snappy])
CNK_NEED([mbedtls/ssl.h], [mbedtls_ssl_init], [mbedtls], [mbedtls])
CNK_NEED([mbedtls/x509_crt.h], [mbedtls_x509_crt_init], [mbedx509], [mbedtls])
CNK_NEED([mbedtls/md.h], [mbedtls_md_setup], [mbedcrypto], [mbedtls])

dnl The parts that a build can leave out: see lib/assembly/stubs/README.md.
AC_ARG_WITH([sql], [AS_HELP_STRING([--without-sql], [leave out SQL and views, which need SQLite])])
AC_ARG_WITH([search], [AS_HELP_STRING([--without-search], [leave out search, its index, and Elasticsearch's API])])
AC_ARG_WITH([registry], [AS_HELP_STRING([--without-registry], [leave out schemas, and so SQL, search and records over HTTP])])
AC_ARG_WITH([links], [AS_HELP_STRING([--without-links], [leave out following and forwarding to other Kafkas])])
AC_ARG_WITH([testkit], [AS_HELP_STRING([--without-testkit], [leave out the controls for tests])])
AC_ARG_WITH([console], [AS_HELP_STRING([--without-console], [leave out the web page])])
AC_ARG_WITH([http], [AS_HELP_STRING([--without-http], [leave out the ports for HTTP and chronik_request, and so the web page])])

dnl GOES_WITH(part, needed part)
AC_DEFUN([CNK_GOES_WITH], [AS_IF([test "$with_$2" = no && test "$with_$1" != no], [
  AS_IF([test -n "$with_$1"], [AC_MSG_ERROR([--with-$1 cannot go with --without-$2. Drop one of them.])])
  AC_MSG_NOTICE([--without-$2 implies --without-$1])
  with_$1=no])])
CNK_GOES_WITH([sql], [registry])
CNK_GOES_WITH([search], [registry])
CNK_GOES_WITH([console], [http])
WITHOUT=
for part in console http links registry search sql testkit; do
  eval "test \"\$with_$part\" = no" && WITHOUT="$WITHOUT $part"
done
AC_SUBST([WITHOUT])
AC_SUBST([ac_configure_args])

dnl SQLite is linked privately, which takes its static library. The Makefile builds that from a named amalgamation.
AC_ARG_WITH([sqlite], [AS_HELP_STRING([--with-sqlite=FILE], [use this sqlite3.c or libsqlite3.a, and the sqlite3.h beside it])])
SQLITE_ARCHIVE=
SQLITE_SOURCE=
AS_IF([test "$with_sql" = no], [], [test -n "$with_sqlite"], [
  AS_IF([expr "$with_sqlite" : '.*\.[[ac]]$' >/dev/null && grep -qs sqlite3_vtab_distinct "$with_sqlite"], [],
    [AC_MSG_ERROR([$with_sqlite is no sqlite3.c or libsqlite3.a of SQLite 3.38 or later.])])
  folder=`dirname "$with_sqlite"`
  folder=`cd "$folder" && pwd`
  test -f "$folder/sqlite3.h" && CFLAGS="$CFLAGS -isystem $folder"
  SQLITE_ARCHIVE=$folder/`basename "$with_sqlite"`
  AS_CASE([$with_sqlite], [*.c], [SQLITE_SOURCE=$SQLITE_ARCHIVE SQLITE_ARCHIVE=`pwd -P`/build/libsqlite3.a])], [
  SQLITE_ARCHIVE=`$CC $LDFLAGS -print-file-name=libsqlite3.a`
  for folder in `echo "$LIBRARY_PATH" | tr : ' '`; do   # clang's answer ignores this variable
    test -f "$SQLITE_ARCHIVE" || SQLITE_ARCHIVE=$folder/libsqlite3.a
  done
  test -f "$SQLITE_ARCHIVE" || SQLITE_ARCHIVE=])
AS_IF([test "$with_sql" != no], [
  AC_CHECK_HEADER([sqlite3.h], [], [MISSING="$MISSING sqlite3.h (or configure --without-sql)"])
  AC_CHECK_DECL([sqlite3_vtab_distinct], [], [SQLITE_ARCHIVE=], [#include <sqlite3.h>])])
LIBS_NEEDED="$LIBS_NEEDED -lm"
AC_SUBST([SQLITE_ARCHIVE])
AC_SUBST([SQLITE_SOURCE])

AS_IF([test -n "$MISSING"], [AC_MSG_ERROR([missing:$MISSING. Install them with: make deps])])
AS_IF([test "$with_sql" != no && test -z "$SQLITE_ARCHIVE"], [AC_MSG_ERROR([SQL needs libsqlite3.a and sqlite3.h of SQLite 3.38 or later.
Download SQLite's amalgamation from sqlite.org, unpack it, and run: ./configure --with-sqlite=FOLDER/sqlite3.c
That option also takes a libsqlite3.a. To build without SQL, run: ./configure --without-sql])])
AC_SUBST([LIBS_NEEDED])

dnl Libraries that only tests, benchmarks or later modules use.
AC_DEFUN([CNK_OPTIONAL], [
  AC_CHECK_HEADER([$1], [AC_CHECK_LIB([$3], [$2], [$4=yes], [$4=no], [$5])], [$4=no])
  AC_SUBST([$4])])
check_needs="-lm -lpthread"
AC_CHECK_LIB([rt], [timer_create], [check_needs="-lrt $check_needs"])
AC_CHECK_LIB([subunit], [subunit_test_start], [check_needs="-lsubunit $check_needs"])
CNK_OPTIONAL([check.h], [srunner_create], [check], [HAVE_CHECK], [$check_needs])
CNK_OPTIONAL([librdkafka/rdkafka.h], [rd_kafka_new], [rdkafka], [HAVE_RDKAFKA], [])
CNK_OPTIONAL([openssl/ssl.h], [TLS_client_method], [ssl], [HAVE_OPENSSL], [-lcrypto])

dnl chronik-ctl. Without pkg-config, the libraries have the names that they have everywhere.
AC_CHECK_PROGS([PKG_CONFIG], [pkg-config pkgconf], [false])
CTL_LIBS=
AS_IF([test "$HAVE_RDKAFKA$HAVE_OPENSSL" = yesyes],
  [CTL_LIBS=`$PKG_CONFIG --libs rdkafka libssl libcrypto 2>/dev/null || echo -lrdkafka -lssl -lcrypto`],
  [AC_MSG_NOTICE([chronik-ctl is left out: it needs librdkafka and OpenSSL. Install them with: make deps])])
AC_SUBST([CTL_LIBS])

CHECK_LIBS=
AS_IF([test "$HAVE_CHECK" = yes], [CHECK_LIBS="-lcheck $check_needs"])
AC_SUBST([CHECK_LIBS])

dnl Over a hundred test programs link the whole library, so they take a faster linker where there is one.
TEST_LDFLAGS=
for linker in mold lld gold; do
  AS_IF([echo 'int main(void) { return 0; }' | $CC -fuse-ld=$linker -x c - -o conftest 2>/dev/null], [TEST_LDFLAGS=-fuse-ld=$linker; break])
done
rm -f conftest
AC_SUBST([TEST_LDFLAGS])

AC_CHECK_PROGS([CLANG], [clang], [no])
AC_CHECK_PROGS([CLANG_FORMAT], [clang-format], [no])
AC_CHECK_PROGS([PYTHON], [python3], [no])
AC_CHECK_PROGS([AR], [ar], [ar])
AC_CHECK_PROGS([CXX], [c++ g++ clang++], [no])

AC_CONFIG_FILES([build/config.mk:config.mk.in])
AC_OUTPUT
