package strict

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestExchange(t *testing.T) {
	server := newServer(t)
	s := opened(t, Config{Addresses: []string{server.addr()}, Timeout: 5 * time.Second}, nil)
	exchange := func(cursor int64, want []string, write ...Record) int64 {
		t.Helper()
		read, next, err := s.Exchange(t.Context(), "notes", write, cursor)
		must(t, err)
		var bodies []string
		for _, r := range read {
			bodies = append(bodies, r.Body)
		}
		if !slices.Equal(bodies, want) {
			t.Errorf("read %q, want %q", bodies, want)
		}
		return next
	}
	const version = 1_800_000_000_000_001
	record := func(id string, newer int64, body string) Record {
		return Record{ID: id, Version: version + newer, Keep: time.Hour, Body: body}
	}
	cursor := exchange(0, []string{"a one", "b one"}, record("a", 0, "a one"), record("b", 0, "b one"))
	exchange(cursor, nil, record("a", -1, "older"), record("a", 0, "the same"))
	cursor = exchange(cursor, []string{"a two"}, record("a", 1, "a two"))
	exchange(cursor, nil, Record{ID: "b", Version: version + 1, Body: "expired"})
	exchange(0, []string{"a two"})

	for _, key := range []string{"records", "changes", "expiries"} {
		if ttl := server.client().TTL(t.Context(), "weir:{notes}:"+key).Val(); ttl < 50*time.Minute || ttl > 61*time.Minute {
			t.Errorf("the key of the %s expires in %v", key, ttl)
		}
	}

	must(t, server.client().Set(t.Context(), "weir:{notes}:changes", "text", 0).Err())
	if _, _, err := s.Exchange(t.Context(), "notes", nil, 0); err == nil || errors.Is(err, ErrAway) {
		t.Errorf("a key of the wrong type gives %v", err)
	}
	server.kill()
	if _, _, err := s.Exchange(t.Context(), "notes", nil, 0); !errors.Is(err, ErrAway) {
		t.Errorf("an outage gives %v", err)
	}
}
