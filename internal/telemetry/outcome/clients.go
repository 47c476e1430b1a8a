package outcome

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

const (
	sampleSize = 256 // Beyond so many clients, a set's counts have an error of about 6 %.
	bigSize    = 32  // A big client's count is low by at most 3 % of the set's requests.
)

// clients is a set of clients with their numbers of requests. It keeps the lowest IDs, in order. IDs are hashes, so that
// is a fair sample of the clients, and sets can be compared and merged (Beyer et al., On Synopses for Distinct-Value
// Estimation Under Multiset Operations, 2007).
type clients struct {
	sample   []client
	big      []client // the busiest of the others (Misra and Gries, Finding Repeated Elements, 1982)
	requests int      // of all clients, also those outside the sample
}

type client struct{ id, requests uint32 }

// bound returns the highest ID that the sample is sure to have.
func (c *clients) bound() uint32 {
	if len(c.sample) < sampleSize {
		return math.MaxUint32
	}
	return c.sample[sampleSize-1].id
}

func (c *clients) find(id uint32) (int, bool) {
	i := sort.Search(len(c.sample), func(i int) bool { return c.sample[i].id >= id }) // Unlike slices' search, this is inlined.
	return i, i < len(c.sample) && c.sample[i].id == id
}

func (c *clients) add(id uint32, n int) {
	c.requests += n
	if id > c.bound() {
		c.addOutside(client{id, uint32(n)})
		return
	}
	i, found := c.find(id)
	if !found {
		if len(c.sample) == sampleSize {
			c.addOutside(c.sample[sampleSize-1])
		}
		c.sample = slices.Insert(c.sample[:min(len(c.sample), sampleSize-1)], i, client{id: id})
	}
	c.sample[i].requests += uint32(n)
}

func (c *clients) addOutside(one client) {
	if i := slices.IndexFunc(c.big, one.is); i >= 0 {
		c.big[i].requests += one.requests
		return
	}
	c.big = append(c.big, one)
	if len(c.big) > bigSize {
		least := slices.MinFunc(c.big, func(a, b client) int { return cmp.Compare(a.requests, b.requests) })
		for i := range c.big {
			c.big[i].requests -= least.requests
		}
		c.big = slices.DeleteFunc(c.big, func(other client) bool { return other.requests == 0 })
	}
}

func (c client) is(other client) bool { return c.id == other.id }

// requestsOf returns 0 for a small client outside the sample.
func (c *clients) requestsOf(id uint32) uint32 {
	if i, found := c.find(id); found {
		return c.sample[i].requests
	}
	if i := slices.IndexFunc(c.big, client{id: id}.is); i >= 0 {
		return c.big[i].requests
	}
	return 0
}

func (c *clients) shareOf(id uint32) float64 { return float64(c.requestsOf(id)) / float64(c.requests) }

// merge adds the requests of d. The sets may then share memory, so add must not follow.
func (c *clients) merge(d clients) {
	c.requests += d.requests
	a, b := c.sample, d.sample
	if len(a) == 0 {
		c.sample = b
		c.big = d.big
	}
	if len(a) == 0 || len(b) == 0 {
		return
	}
	c.sample = make([]client, 0, min(sampleSize, len(a)+len(b)))
	for len(a)+len(b) > 0 && len(c.sample) < sampleSize {
		if len(a) == 0 || (len(b) > 0 && b[0].id < a[0].id) {
			a, b = b, a
		}
		next := a[0]
		a = a[1:]
		if len(b) > 0 && b[0].id == next.id {
			next.requests += b[0].requests
			b = b[1:]
		}
		c.sample = append(c.sample, next)
	}
	c.big = slices.Clone(c.big)
	for _, one := range slices.Concat(a, b, d.big) {
		c.addOutside(one)
	}
}

// count estimates the number of clients.
func (c *clients) count() float64 { return float64(len(c.sample)) * c.scale() }

// scale returns how many clients each one in the sample stands for.
func (c *clients) scale() float64 { return math.MaxUint32 / float64(c.bound()) }

// countIf estimates the number of clients that pass a test.
func (c *clients) countIf(test func(client) bool) float64 {
	n := 0.0
	for _, one := range c.sample {
		if test(one) {
			n++
		}
	}
	return n * c.scale()
}

// pastClients remembers the clients of the last memorySteps or more.
type pastClients struct {
	all, latest clients
	steps       int
}

func (p *pastClients) step(c clients) {
	p.all.merge(c)
	p.latest.merge(c)
	p.steps++
	if p.steps == memorySteps {
		*p = pastClients{all: p.latest}
	}
}

func (p *pastClients) has(c client) bool { return p.all.requestsOf(c.id) > 0 }
