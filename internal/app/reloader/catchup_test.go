package reloader

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFloodOfUnknownNamesSharesFewReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c catchUps
		var reads, lastBegan atomic.Int64
		read := func() bool {
			reads.Add(1)
			lastBegan.Store(time.Now().UnixNano())
			time.Sleep(5 * time.Millisecond)
			return true
		}
		var calls sync.WaitGroup
		for range 1000 {
			calls.Go(func() {
				arrived := time.Now()
				c.await(t.Context(), read)
				if lastBegan.Load() < arrived.UnixNano() {
					t.Error("a call was answered by a read that began before it")
				}
			})
			time.Sleep(time.Millisecond)
		}
		calls.Wait()
		if most := int64(time.Second/catchUpGap) + 2; reads.Load() > most {
			t.Errorf("1,000 calls in a second caused %d reads, want at most %d", reads.Load(), most)
		}
	})
}

func TestStoreThatIsDownDelaysOnlySomeCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c catchUps
		waits := func() time.Duration {
			began := time.Now()
			c.await(t.Context(), func() bool {
				time.Sleep(catchUpTimeout)
				return false
			})
			return time.Since(began)
		}
		first, second := waits(), waits()
		time.Sleep(catchUpPause)
		if third := waits(); first != catchUpTimeout || second != 0 || third != catchUpTimeout {
			t.Errorf("three calls waited %v, %v and %v, want no wait only during the pause", first, second, third)
		}
	})
}
