package pgbooks

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"weir/internal/usage/books"
	"weir/tests/servers"
)

func TestOneOfManyWritersAddsADocument(t *testing.T) {
	t.Parallel()
	server := servers.StartPostgres(t)
	var all []*Books
	for _, level := range []string{"read%20committed", "read%20committed", "repeatable%20read", "repeatable%20read", "serializable"} {
		b, err := Open(server.DSN+"&default_transaction_isolation="+level, books.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		all = append(all, b)
	}
	var known []string
	for round := range 5 {
		var added atomic.Int32
		var writers sync.WaitGroup
		for i, b := range all {
			writers.Go(func() {
				ok, err := b.AddDocument(t.Context(), fmt.Sprint("closed", round, i), []byte("\x00\xff"), "closed", known)
				if err != nil {
					t.Error(err)
				}
				if ok {
					added.Add(1)
				}
			})
		}
		writers.Wait()
		var err error
		if known, err = all[0].Documents(t.Context()); err != nil || added.Load() != 1 || len(known) != round+1 {
			t.Fatalf("%d writers added %v: %v", added.Load(), known, err)
		}
	}
	if err := all[0].PutDocument(t.Context(), known[0], []byte("other")); err != nil {
		t.Error(err)
	}
	if content, err := all[0].Document(t.Context(), known[0]); string(content) != "\x00\xff" {
		t.Errorf("%q, %v", content, err)
	}
}
