//go:build unix

// Command sizingsim measures what a shared limit costs each gateway of a fleet, for `bench sizing`. It runs the real nodes of
// limiter/keyowner and limiter/escrow on a virtual clock, without sockets or disks. CPU time and heap are the process's own.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"weir/limiter"
)

const (
	// A round of load lasts for a virtual second, or for as many slices as it takes to use up roundCPU.
	slice    = 100 * time.Millisecond
	roundCPU = 300 * time.Millisecond
	// settleTime is how long a node takes to drop what it keeps only for keys in use.
	settleTime = 32 * time.Second
)

var (
	// The real gateways of `bench sizing` have the same two limits.
	rate  = limiter.Spec{Algorithm: limiter.TokenBucket, Rate: limiter.Rate{N: 1000, Per: time.Second, Burst: 1000}}
	quota = limiter.Spec{Algorithm: limiter.Quota, Rate: limiter.Rate{N: 1e9}, Calendar: limiter.Calendar{Period: "month"}}
	// slowRate stands in for rate when memory is measured, because a bucket that has refilled needs none.
	slowRate = limiter.Spec{Algorithm: limiter.TokenBucket, Rate: limiter.Rate{N: 1, Per: time.Hour, Burst: 100_000}}
)

// result is what one load costs each gateway, by round.
type result struct {
	Limit                   string
	Gateways, Clients, Rate int
	Cores, Messages, Bytes  []float64 // a second
	HeapPerClient           []float64 // in bytes
	Parts                   int       // parts of a sliding window in which each client was active
}

func main() {
	rounds := flag.Int("rounds", 5, "rounds of each measurement")
	flag.Parse()
	var results []result
	for _, arg := range flag.Args() {
		size, err := strconv.Atoi(arg)
		if err != nil || size < 2 {
			log.Fatal("usage: sizingsim [-rounds N] GATEWAYS...")
		}
		for _, limit := range []string{"rate", "quota"} {
			found, err := measure(limit, size, *rounds)
			if err != nil {
				log.Fatalf("%s on %d gateways: %v", limit, size, err)
			}
			results = append(results, found...)
			log.Printf("simulated a %s on %d gateways", limit, size)
		}
		if size > maxWindowFleet {
			continue
		}
		for _, parts := range []int{1, windowParts} {
			r, err := measureWindow(size, parts)
			if err != nil {
				log.Fatalf("a window on %d gateways: %v", size, err)
			}
			results = append(results, r)
		}
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}

// measure returns the results of all loads for one limit and one size of fleet.
func measure(limit string, size, rounds int) (results []result, err error) {
	// The sample of keys shrinks as a key gets more expensive. Every gateway hears of every request to a quota.
	spec, sample := slowRate, 50_000/size
	if limit == "quota" {
		spec, sample = quota, min(10_000, 200_000/(size*size))
	}
	f, err := newFleet(size, spec)
	if err != nil {
		return nil, err
	}
	heap := f.heapPerClient(sample, rounds)
	if limit == "rate" && f.err == nil {
		if f, err = newFleet(size, rate); err != nil {
			return nil, err
		}
	}
	for _, perSecond := range []int{1000, 100_000} {
		for _, clients := range []int{10_000, 1_000_000} {
			r := result{Limit: limit, Gateways: size, Clients: clients, Rate: perSecond, HeapPerClient: heap}
			keys := keysOf(clients)
			for range rounds {
				f.addRound(&r, keys)
			}
			results = append(results, r)
		}
	}
	return results, f.err
}

// keysOf returns a function that picks one of so many new clients at random.
func keysOf(clients int) func() limiter.Key {
	first := rand.Uint64()
	return func() limiter.Key {
		n := first + rand.Uint64N(uint64(clients))
		hash := rand.NewPCG(n, n)
		return limiter.Key{Hi: hash.Uint64(), Lo: hash.Uint64()}
	}
}

// load sends requests to random gateways for one slice.
func (f *fleet) load(keys func() limiter.Key, perSecond int) {
	for range slice / tick {
		for range perSecond / int(time.Second/tick) {
			f.request(f.gateways[rand.IntN(len(f.gateways))], keys())
		}
		f.advance(tick)
	}
}

func (f *fleet) addRound(r *result, keys func() limiter.Key) {
	f.messages, f.bytes = 0, 0
	began, cpuBefore := f.now, cpuTime()
	for f.now.Sub(began) < time.Second && cpuTime()-cpuBefore < roundCPU {
		f.load(keys, r.Rate)
	}
	gatewaySeconds := f.now.Sub(began).Seconds() * float64(len(f.gateways))
	r.Cores = append(r.Cores, (cpuTime()-cpuBefore).Seconds()/gatewaySeconds)
	r.Messages = append(r.Messages, float64(f.messages)/gatewaySeconds)
	r.Bytes = append(r.Bytes, float64(f.bytes)/gatewaySeconds)
}

// heapPerClient has every gateway serve a sample of new clients in each round. It returns the growth of a gateway's heap for
// each client so far.
func (f *fleet) heapPerClient(sample, rounds int) (bytes []float64) {
	serve := func() float64 {
		for i := range sample {
			key := limiter.Key{Hi: rand.Uint64(), Lo: rand.Uint64()}
			for _, g := range f.gateways {
				f.request(g, key)
			}
			if i%(sample/50+1) == 0 {
				f.advance(tick)
			}
		}
		f.idle(settleTime)
		return liveHeap()
	}
	before := serve() // This grows the buffers.
	for round := 1; round <= rounds; round++ {
		bytes = append(bytes, (serve()-before)/float64(round*sample*len(f.gateways)))
	}
	runtime.KeepAlive(f)
	return bytes
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(fmt.Sprint("BUG: getrusage: ", err))
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
