package metering

import (
	"context"
	"runtime/debug"
	"sync"
)

const (
	// manyCustomers is the number from which a month's invoices are a large part of the heap.
	manyCustomers = 20_000
	// tightGCPercent replaces GOGC while such invoices are made. Its default would let the heap grow to twice their size.
	tightGCPercent = 20
)

// tightHeap has the garbage collector run more often while some calls need much memory.
type tightHeap struct {
	mu     sync.Mutex
	calls  int
	normal int // This is GOGC as it was before the first call.
}

func (h *tightHeap) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.calls == 0 {
		h.normal = debug.SetGCPercent(tightGCPercent)
	}
	h.calls++
}

func (h *tightHeap) end() {
	debug.FreeOSMemory() // otherwise the next goal of the heap would count the invoices as live
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls--
	if h.calls == 0 {
		debug.SetGCPercent(h.normal)
	}
}

// saveMemory keeps the heap small until a request for all customers' invoices has been answered.
func (m *Metering) saveMemory(request context.Context) {
	customers := 0
	for _, n := range m.gateway.Customers.Plans() {
		customers += n
	}
	if customers >= manyCustomers {
		m.heap.begin()
		context.AfterFunc(request, m.heap.end)
	}
}
