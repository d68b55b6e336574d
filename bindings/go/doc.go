// Package chronik is a Kafka-compatible broker inside a Go program. It links libchronik, which pkg-config must find.
//
// One process has a data directory at a time, unless all set "shared" in their [Options]. Kafka's clients use its port, or [Node.Serve].
// Records stay until you delete them, or set a topic's retention.ms.
//
// # Parts
//
//   - [Node] is the broker. It has topics, [Consumer], [Queue] and [Worker] for jobs, [Producer] for transactions, search and SQL.
//   - [Machine] is a replicated state machine on the nodes of a cluster.
//   - [WAL] is the write-ahead log alone, and [Log] is a log of records on one of its streams.
//   - [Store] is a store of objects for old records: a bucket, a directory, or a type of the program.
//
// The package chroniktest gives each test a broker.
//
// # Goroutines and contexts
//
// Any goroutine may call any method at any time, also Close. Calls that wait then return [ErrClosed], and so do later ones.
// A second Close does nothing. Closing a [Node] or a [WAL] closes all that was made from it.
//
// A goroutine that waits for records, for a sync or for the cluster holds no thread of the system. A call that opens
// or reads files, or calls a store, holds one, as those of the package os do.
//
// The end of a context ends the wait, but not an operation that is under way. If that operation may still change
// something, the error matches [ErrUncertain]. Otherwise nothing has changed. A query of SQL ends with its context.
// [Producer.Abort] and [Node.Shutdown] do their work even if the context has ended before.
//
// The garbage collector closes a forgotten handle at some time. A [Node] and a [Machine] work by themselves, so they
// stay open until Close.
//
// # Errors
//
// Each error is an [*Error]. [errors.Is] matches it with its [Code], and with [ErrClosed], [ErrUncertain] and the
// context's error where they apply. No function returns io.EOF.
//
// Names and settings must not contain NUL, numbers must fit the library's types, and a record's time must not be
// before 1970. Anything else is [EINVAL].
package chronik
