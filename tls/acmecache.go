package tls

import (
	"context"
	"sync"

	"golang.org/x/crypto/acme/autocert"
)

// memoryCache lets Managers share the account, challenges and certificates without a cache directory.
type memoryCache struct{ entries sync.Map }

func (c *memoryCache) Get(_ context.Context, key string) ([]byte, error) {
	if data, ok := c.entries.Load(key); ok {
		return data.([]byte), nil
	}
	return nil, autocert.ErrCacheMiss
}

func (c *memoryCache) Put(_ context.Context, key string, data []byte) error {
	c.entries.Store(key, data)
	return nil
}

func (c *memoryCache) Delete(_ context.Context, key string) error {
	c.entries.Delete(key)
	return nil
}

// cacheWithout hides one domain's certificate, so that a Manager orders a new one.
type cacheWithout struct {
	autocert.Cache
	domain string
}

func (c cacheWithout) Get(ctx context.Context, key string) ([]byte, error) {
	if key == c.domain {
		return nil, autocert.ErrCacheMiss
	}
	return c.Cache.Get(ctx, key)
}
