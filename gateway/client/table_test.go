package client

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTableKeepsTheOpenChannelsOfAllLanes(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	synctest.Test(t, func(t *testing.T) {
		s := New(Options{})
		var open []*channel
		for range 100 {
			open = append(open, s.addRequest(newPipeConn(), phaseActive))
		}
		for _, c := range open[:60] {
			s.remove(c)
			s.remove(c) // as after a connection has become a session
		}
		open = open[60:]
		for e := range s.table.channelsLocked {
			if !slices.Contains(open, e.channel) {
				t.Fatal("the table has a channel that was removed")
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if lost := s.Drain(ctx); lost != len(open) {
			t.Errorf("a drain has cut %d requests, want %d", lost, len(open))
		}
	})
}
