//go:build unix

package main

import (
	"math/rand/v2"
	"runtime"
	"time"

	"weir/limiter"
)

const (
	windowParts    = 60
	maxWindowFleet = 10 // Larger fleets take too long to simulate for a whole window.
)

var window = limiter.Spec{Algorithm: limiter.SlidingWindow, Rate: limiter.Rate{N: 1e9, Per: time.Hour}, Parts: windowParts}

// measureWindow returns the heap for a client that sends a request to every gateway in so many parts of a sliding window.
func measureWindow(size, parts int) (result, error) {
	f, err := newFleet(size, window)
	if err != nil {
		return result{}, err
	}
	keys := make([]limiter.Key, max(1000, 30_000/parts))
	for i := range keys {
		keys[i] = limiter.Key{Hi: rand.Uint64(), Lo: rand.Uint64()}
	}
	before := liveHeap()
	for range parts {
		for _, g := range f.gateways {
			for _, key := range keys {
				f.request(g, key)
			}
		}
		f.idle(window.Rate.Per / windowParts)
	}
	heap := (liveHeap() - before) / float64(len(keys)*size)
	runtime.KeepAlive(keys)
	return result{Limit: "window", Gateways: size, Parts: parts, HeapPerClient: []float64{heap}}, f.err
}
