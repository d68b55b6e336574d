package chronik

// #include <chronik/store.h>
import "C"

import (
	"context"
	"maps"
)

// Store is a store of objects, for the old records of a node ([Options]) or of a [Log].
//
// Objects are written whole, never changed, and read in parts. A key is a path of 1 to 900 bytes of UTF-8.
type Store struct {
	h *handle
	c *C.chronik_store
}

// OpenStore opens s3://, gs:// or az://bucket/prefix, file:///directory, or a path. The directory must exist.
// The settings are those of chronik.toml(5) for keys, region and endpoint. No request goes to a bucket yet.
func OpenStore(ctx context.Context, url string, settings Settings) (*Store, error) {
	return withStoreURL(ctx, reads, url, settings, func(config *C.chronik_config, url *C.char) (*Store, error) {
		var c *C.chronik_store
		if err := try(func(e *C.chronik_error) C.int { return C.chronik_store_open(config, url, e, &c) }); err != nil {
			return nil, err
		}
		return newStore(c), nil
	})
}

// withStoreURL runs a blocking function with the URL and the settings in the library's form.
func withStoreURL[T any](ctx context.Context, op operation, url string, settings Settings, f func(*C.chronik_config, *C.char) (T, error)) (T, error) {
	settings = maps.Clone(settings)
	return blocking(ctx, op, func() (none T, err error) {
		var m memory
		defer m.free()
		text := m.optional(url)
		config, err := newConfig(settings)
		defer C.chronik_config_free(config)
		if m.fail(err); m.err != nil {
			return none, m.err
		}
		return f(config, text)
	}, nil)
}

func newStore(c *C.chronik_store) *Store {
	s := &Store{newHandle("store", nil), c}
	closeWhenDropped(s, (*Store).Close)
	return s
}

// Close waits for this handle's calls under way. Nodes and logs that have the store keep it.
func (s *Store) Close() error {
	return s.h.close(func() error {
		C.chronik_store_free(s.c)
		return nil
	})
}
