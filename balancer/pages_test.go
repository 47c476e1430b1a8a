package balancer

import "testing"

func TestPathsOfOnePage(t *testing.T) {
	for name, c := range map[string]struct {
		served, failing []uint32 // pages
		after           float64
		wantOpen        bool
	}{
		"one broken page":               {served: []uint32{9, 1}, failing: []uint32{1}},
		"two broken pages":              {served: []uint32{9}, failing: []uint32{1, 2}},
		"three broken pages":            {served: []uint32{9}, failing: []uint32{1, 2, 3}, wantOpen: true},
		"the only page":                 {served: []uint32{1}, failing: []uint32{1}, wantOpen: true},
		"both pages":                    {served: []uint32{1, 2}, failing: []uint32{1, 2}, wantOpen: true},
		"nothing was served":            {failing: []uint32{1}, wantOpen: true},
		"another page, served long ago": {served: []uint32{9}, failing: []uint32{1}, after: 301, wantOpen: true},
	} {
		p := poolWith(t, 1, true, false)
		var id uint64
		send := func(page uint32, o Outcome, at float64) Miss {
			id++
			l, miss := p.Lease(0, nil, second(at))
			l.SetPage(page)
			l.Begin(id<<32, second(at))
			l.Report(o, 0, second(at))
			l.Done(second(at))
			return miss
		}
		for _, page := range c.served {
			send(page, Success, 0)
		}
		for i := range 30 {
			send(c.failing[i%len(c.failing)], Failure, c.after)
		}
		if isOpen := send(9, Success, c.after) == BreakerOpen; isOpen != c.wantOpen {
			t.Errorf("%s: the breaker is open: got %v, want %v", name, isOpen, c.wantOpen)
		}
	}
}
