//go:build !race

package upstream

// raceEnabled: sync.Pool drops at random under the race detector, so allocations cannot be counted.
const raceEnabled = false
