package policy

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"weir/internal/base/identity"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/remote/outbound"
	"weir/limiter/strict"
)

// This file connects to the store of strict policies.

const (
	storeConnect = 500 * time.Millisecond // how long a reload waits for a new store
	storeGrace   = 2 * time.Second        // how long a replaced store stays open for requests in flight
	seatGrace    = 10 * time.Minute       // the same, while they hold seats in it
)

// storeConfig says how to reach the store. The zero value means that there is none.
type storeConfig struct {
	identity string
	account  string // identifies the servers and the user
	strict.Config
}

func compileStore(conf *config.Config, log *slog.Logger) (s storeConfig, err error) {
	c := &conf.Redis
	if len(c.Addresses) == 0 {
		return s, nil
	}
	s.Config = strict.Config{
		Addresses:     c.Addresses,
		Master:        c.Master,
		Username:      c.Username,
		Password:      string(c.Password),
		SavedPassword: string(conf.SavedRedisPassword()),
		Timeout:       resolved.RedisOf(conf).Timeout,
		Prefix:        c.Prefix,
	}
	client := outbound.TLSOptions{CA: c.CA, Cert: c.Cert, Key: c.Key, ServerName: c.ServerName}
	s.account = identity.Of(c.Addresses, c.Master, c.Username, c.TLS)
	s.identity = identity.Of(s.account, s.Password, s.SavedPassword, client, s.Timeout, c.Prefix)
	if c.TLS {
		client.Log = log
		if s.TLS, err = outbound.TLSConfig(client); err != nil {
			return s, fmt.Errorf("redis: %w", err)
		}
	}
	return s, nil
}

// inherit lets the store fall back on the password that worked in old, if that was for the same servers and user.
func (c *storeConfig) inherit(old *Set) {
	if old.store == nil || old.redis.account != c.account {
		return
	}
	if previous := old.store.AcceptedPassword(); previous != c.Password {
		c.PreviousPassword = previous
	}
}

// UsesPreviousPassword reports whether Redis refuses redis.password and still accepts the one before it.
func (g *Registry) UsesPreviousPassword() bool {
	store := g.current.Load().store
	return store != nil && store.UsesPreviousPassword()
}

// open connects to the store, and waits briefly for it to answer.
func (c *storeConfig) open(log *slog.Logger) strictStore {
	store, err := strict.Open(c.Config, log.With("part", "redis"))
	if err != nil {
		log.Error("BUG: the redis configuration passed validation and cannot be used", "error", err)
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeConnect)
	defer cancel()
	store.Wait(ctx) //nolint:errcheck // policies follow on_outage until it answers
	return store
}

// retireStore closes a store after its grace period, or as soon as life ends.
func retireStore(life context.Context, s strictStore) {
	for begun := time.Now(); life.Err() == nil && (time.Since(begun) < storeGrace || s.Stats().Held > 0 && time.Since(begun) < seatGrace); {
		select {
		case <-life.Done():
		case <-time.After(storeGrace / 8):
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	s.Close(ctx) //nolint:errcheck // unsent corrections are counted as dropped, or end with the process
}
