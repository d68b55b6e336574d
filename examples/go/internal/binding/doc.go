// Package chronik is a frozen copy of a part of bindings/go. It lets the folder examples/go build on its own.
// Do not keep it in step with that module.
package chronik
