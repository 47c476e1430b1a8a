package billing

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/invoice"
)

// A document is lines of JSON in gzip. Its name is one of
//
//	closed_MONTH_FIRST_COUNT_TIME_CHECKSUM.jsonl.gz   a header, then COUNT invoices that are numbered from FIRST
//	prices_TIME_CHECKSUM.jsonl.gz                     the terms that a gateway took up at TIME
//
// TIME is in Unix milliseconds. Another format would get another name, which this version ignores.
var nameForm = regexp.MustCompile(
	`^(?:closed_(\d{4}-(?:0[1-9]|1[0-2]))_(\d{1,15})_(\d{1,15})|prices)_(\d{1,15})_([0-9a-f]{24})\.jsonl\.gz$`)

const (
	closedPrefix = "closed_"
	maxDocument  = 60 << 20 // bytes; a call between gateways carries one
)

// entry is what a document's name says.
type entry struct {
	name         string
	month        string // empty for prices
	first, count int64
	at           time.Time
	checksum     string
}

func parseEntry(name string) (entry, bool) {
	parts := nameForm.FindStringSubmatch(name)
	if parts == nil {
		return entry{}, false
	}
	number := func(i int) int64 {
		n, _ := strconv.ParseInt(parts[i], 10, 64) // what is absent is 0
		return n
	}
	e := entry{name: name, month: parts[1], first: number(2), count: number(3), checksum: parts[5]}
	e.at = time.UnixMilli(number(4)).UTC()
	return e, true
}

func closedName(month string, first int64, count int, at time.Time, content []byte) string {
	return fmt.Sprintf("%s%s_%d_%d_%d_%s.jsonl.gz", closedPrefix, month, first, count, at.UnixMilli(), checksum(content))
}

func pricesName(at time.Time, content []byte) string {
	return fmt.Sprintf("prices_%d_%s.jsonl.gz", at.UnixMilli(), checksum(content))
}

func checksum(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:12])
}

func (e entry) verify(content []byte) error {
	if checksum(content) != e.checksum {
		return fmt.Errorf("%s has a checksum mismatch", e.name)
	}
	return nil
}

// header is the first line of a closed month.
type header struct {
	Statement invoice.Statement `json:"statement"` // without its invoices
	By        []string          `json:"by"`
	Zone      string            `json:"zone"`
	// Seen has the totals of each month whose usage was all billed by now. While they stay the same, nothing is late.
	Seen map[string]usage.Counts `json:"seen"`
	Late []string                `json:"late,omitempty"` // the earlier months that have lines here

	Plans map[string][]byte `json:"plans,omitempty"` // billedPlans as documents, by month; none if no plan cost anything
}

// compressors has spare gzip writers. One is far larger than a batch of a monthIndex.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// encode returns a document. A line without routes has those of the line before it.
func encode(ctx context.Context, first any, invoices []invoice.Invoice) ([]byte, error) {
	var content bytes.Buffer
	compressed := compressors.Get().(*gzip.Writer)
	defer compressors.Put(compressed)
	compressed.Reset(&content)
	lines := json.NewEncoder(compressed)
	if err := lines.Encode(first); err != nil {
		return nil, err
	}
	var routes []string
	for _, in := range invoices {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		in.Lines = slices.Clone(in.Lines)
		for i, l := range in.Lines {
			if routes != nil && slices.Equal(l.Routes, routes) {
				short := *l
				short.Routes = nil
				in.Lines[i] = &short
			}
			routes = l.Routes
		}
		if err := lines.Encode(in); err != nil {
			return nil, err
		}
	}
	err := compressed.Close()
	return content.Bytes(), err
}

// decode reads a document's first line into first. It passes the invoices to visit, unless that is nil.
func decode(ctx context.Context, content []byte, first any, visit func(invoice.Invoice)) error {
	plain, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return err
	}
	lines := json.NewDecoder(plain)
	if err := lines.Decode(first); err != nil {
		return err
	}
	var routes []string
	for visit != nil && lines.More() && ctx.Err() == nil {
		var in invoice.Invoice
		if err := lines.Decode(&in); err != nil {
			return err
		}
		for _, l := range in.Lines {
			if l.Routes == nil {
				l.Routes = routes
			}
			routes = l.Routes
		}
		visit(in)
	}
	return ctx.Err()
}
