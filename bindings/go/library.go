package chronik

// write-proxy replaces this file in a zip that carries the sealed archive.

// #cgo pkg-config: chronik
import "C"
