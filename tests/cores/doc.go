// Package cores checks that requests share no locks, beyond a few that it lists with their reasons. Such locks keep a gateway from
// using many cores, and two cores are enough to count them.
//
// The test builds weir with a probe in sync.Mutex and in channel sends, runs it with GOMAXPROCS=64, and sends requests from many
// clients. With -v, it prints the shared locks of each scenario.
package cores
