package report

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"weir/internal/cluster/rpc"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

const (
	scanTimeout = 5 * time.Minute
	pageKeep    = time.Minute // how long the rest of an answer waits to be fetched
	maxPage     = 16 << 20    // bytes
)

// scanMethod is queryMethod for answers of any size.
var scanMethod = rpc.Method[scanRequest, scanPage]{Topic: "usage/scan", Request: rpc.JSON[scanRequest](), Response: rpc.Gob[scanPage]()}

// scanRequest has a query, or the Next of a page.
type scanRequest struct {
	Query usage.Query
	Next  string
}

// scanPage is a piece of packed sums.
type scanPage struct {
	Bytes   []byte
	Next    string // empty on the last page
	Refusal Invalid
}

// Scan is Query for an answer of any size. It visits the sums of one store after the other, so a key may come once for each.
// A store that fails adds nothing and becomes a gap, unless all do.
func (v *View) Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	answers := make([][]byte, len(v.keepers))
	errs := make([]error, len(v.keepers))
	each(ctx, scanTimeout, v.keepers, func(ctx context.Context, i int, name string) {
		answers[i], errs[i] = v.reader.scans.fetch(ctx, name, v.queryFor(name, q))
	})
	if err := ctx.Err(); err != nil {
		return err
	}
	failed := 0
	for i, name := range v.keepers {
		switch err := errs[i]; {
		case err == nil:
			if err := unpack(ctx, answers[i], visit); err != nil {
				return fmt.Errorf("reading the usage store of %s: %w", name, err)
			}
			answers[i] = nil
		case errors.As(err, new(Invalid)):
			return err
		case failed+1 == len(v.keepers):
			return fmt.Errorf("reading the usage store of %s: %w", name, err)
		default:
			failed++
			v.mu.Lock()
			v.gaps = append(v.gaps, Gap{Gateway: name, Kind: unreached, Detail: err.Error()})
			v.mu.Unlock()
		}
	}
	return nil
}

// scans reads large answers from the local store and from other gateways.
type scans struct {
	peers    Peers
	local    Local
	permits  chan struct{} // apart from those of queries, which must not wait for an invoice
	pageSize int
	rests    sync.Map // the bytes that are not yet fetched, by scanPage.Next
}

func serveScans(peers Peers, local Local) *scans {
	s := &scans{peers: peers, local: local, permits: make(chan struct{}, 2), pageSize: maxPage}
	rpc.Serve(peers, scanMethod, s.page)
	return s
}

// pack returns the packed sums of the local store. A question that it refuses gives an Invalid.
func (s *scans) pack(ctx context.Context, q usage.Query) (packed []byte, err error) {
	select {
	case s.permits <- struct{}{}:
		defer func() { <-s.permits }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p := newPacker()
	if s.local.Scan != nil {
		err = s.local.Scan(ctx, q, p.add)
	} else {
		var sums []usage.Sum
		sums, err = s.local.Query(ctx, q)
		for _, sum := range sums {
			p.add(sum)
		}
	}
	if errors.As(err, new(*books.RangeError)) {
		return nil, Invalid(err.Error())
	}
	if err != nil {
		return nil, err
	}
	return p.finish(), nil
}

// page serves another gateway. All pages of an answer come from one reading of the store.
func (s *scans) page(ctx context.Context, request scanRequest) (scanPage, error) {
	var rest []byte
	if request.Next == "" {
		var err error
		rest, err = s.pack(ctx, request.Query)
		if refusal, ok := errors.AsType[Invalid](err); ok {
			return scanPage{Refusal: refusal}, nil
		}
		if err != nil {
			return scanPage{}, err
		}
	} else if kept, ok := s.rests.LoadAndDelete(request.Next); ok {
		rest = kept.([]byte)
	} else {
		return scanPage{}, errors.New("the remaining results have expired: run the query again")
	}
	if len(rest) <= s.pageSize {
		return scanPage{Bytes: rest}, nil
	}
	next := rand.Text()
	s.rests.Store(next, rest[s.pageSize:])
	time.AfterFunc(pageKeep, func() { s.rests.Delete(next) })
	return scanPage{Bytes: rest[:s.pageSize], Next: next}, nil
}

// fetch returns the packed sums of a gateway's store.
func (s *scans) fetch(ctx context.Context, name string, q usage.Query) ([]byte, error) {
	if name == s.local.Name {
		return s.pack(ctx, q)
	}
	var packed []byte
	for request := (scanRequest{Query: q}); ; {
		page, err := rpc.Call(ctx, s.peers, scanMethod, name, request)
		switch {
		case err != nil:
			return nil, err
		case page.Refusal != "":
			return nil, page.Refusal
		}
		packed = append(packed, page.Bytes...)
		if page.Next == "" {
			return packed, nil
		}
		request = scanRequest{Next: page.Next}
	}
}
