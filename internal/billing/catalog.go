package billing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/usage/invoice"
)

const (
	listTimeout = 5 * time.Second
	copyTimeout = 30 * time.Second     // of one document
	pricesKeep  = 400 * 24 * time.Hour // earlier edits are neither copied nor read
)

// holder is a place that has documents.
type holder interface {
	Documents(ctx context.Context) ([]string, error)
	Document(ctx context.Context, name string) ([]byte, error)
}

// catalog is the documents of the fleet, as one look found them.
type catalog struct {
	closings []entry // by number
	prices   []entry // by time
	holders  map[string][]holder
	failures []error // of the holders that did not answer
	shared   bool    // the database answered
}

// look lists the documents of the data directory, the database and the other gateways.
func (b *Biller) look(ctx context.Context) *catalog {
	places := []string{"node.data_dir"}
	holders := []holder{b.dir}
	if b.Database != nil {
		places = append(places, "the database")
		holders = append(holders, b.Database)
	}
	for _, name := range b.others() {
		places = append(places, name)
		holders = append(holders, peer{b.Peers, name})
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	lists := make([][]string, len(holders))
	errs := make([]error, len(holders))
	var listing sync.WaitGroup
	for i, h := range holders {
		listing.Go(func() { lists[i], errs[i] = h.Documents(ctx) })
	}
	listing.Wait()

	c := &catalog{holders: map[string][]holder{}, shared: b.Database != nil && errs[1] == nil}
	for i, h := range holders {
		decides := !c.shared || i == 1 // a database that answers has every closed month, or gets it back
		if errs[i] != nil && decides {
			c.failures = append(c.failures, fmt.Errorf("%s: %w", places[i], errs[i]))
		}
		for _, name := range lists[i] {
			c.add(name, h)
		}
	}
	c.sort()
	return c
}

func (c *catalog) add(name string, h holder) {
	e, ok := parseEntry(name)
	if !ok {
		return
	}
	switch {
	case c.holders[name] != nil:
	case e.month == "":
		c.prices = append(c.prices, e)
	default:
		c.closings = append(c.closings, e)
	}
	c.holders[name] = append(c.holders[name], h)
}

// sort also leaves out the prices that nobody needs any more, and those that repeat the ones before.
func (c *catalog) sort() {
	byTime := func(a, b entry) int { return cmp.Or(a.at.Compare(b.at), strings.Compare(a.name, b.name)) }
	slices.SortFunc(c.closings, func(a, b entry) int { return cmp.Or(cmp.Compare(a.first, b.first), byTime(a, b)) })
	slices.SortFunc(c.prices, byTime)
	c.prices = slices.CompactFunc(c.prices, func(a, b entry) bool { return a.checksum == b.checksum })
	c.prices = c.pricesSince(time.Now().Add(-pricesKeep))
}

// pricesSince returns the prices that were active at t, or else the first, and all later ones.
func (c *catalog) pricesSince(t time.Time) []entry {
	list := c.prices
	for len(list) > 1 && !list[1].at.After(t) {
		list = list[1:]
	}
	return list
}

// closingsOf returns one entry for a closed month, and more if it was closed twice.
func (c *catalog) closingsOf(month string) []entry {
	return slices.DeleteFunc(slices.Clone(c.closings), func(e entry) bool { return e.month != month })
}

// months returns the closed months, in order.
func (c *catalog) months() (months []string) {
	for _, e := range c.closings {
		months = append(months, e.month)
	}
	slices.Sort(months)
	return slices.Compact(months)
}

func (c *catalog) closingNames() []string {
	names := []string{}
	for _, e := range c.closings {
		names = append(names, e.name)
	}
	return names
}

// nextNumber returns the first number that no invoice has.
func (c *catalog) nextNumber() int64 {
	next := int64(1)
	for _, e := range c.closings {
		next = max(next, e.first+e.count)
	}
	return next
}

// fetch returns a document from the first holder that has it intact.
func (c *catalog) fetch(ctx context.Context, e entry) ([]byte, error) {
	var first error
	for _, h := range c.holders[e.name] {
		fetching, cancel := context.WithTimeout(ctx, copyTimeout)
		content, err := h.Document(fetching, e.name)
		cancel()
		if err = cmp.Or(err, e.verify(content)); err == nil {
			return content, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, fmt.Errorf("no intact copy of invoices/%s is available: restore it from a backup of any data_dir: %w", e.name, first)
}

// read is fetch and decode.
func (c *catalog) read(ctx context.Context, e entry, first any, visit func(invoice.Invoice)) error {
	content, err := c.fetch(ctx, e)
	if err != nil {
		return err
	}
	if err := decode(ctx, content, first, visit); err != nil {
		return fmt.Errorf("reading invoices/%s: %w", e.name, err)
	}
	return nil
}

// flaw is a break in the series of numbers.
type flaw struct {
	months []string // that are next to it
	hole   bool
	twice  bool // one month was closed twice
	detail string
	fix    string
}

// flaws finds the numbers that are missing or were given twice, and the months that were closed twice.
func (c *catalog) flaws() (found []flaw) {
	next := int64(1)
	for i, e := range c.closings {
		if e.first > next {
			found = append(found, flaw{
				months: []string{e.month},
				hole:   true,
				detail: fmt.Sprintf("the invoices numbered %d to %d, closed before %s, are missing", next, e.first-1, e.month),
				fix:    "restore the invoices with weir usage import, from a backup of any data_dir",
			})
		}
		next = max(next, e.first+e.count)
		for _, other := range c.closings[:i] {
			var what string
			switch {
			case other.month == e.month:
				what = e.month + " was closed twice"
			case e.count > 0 && e.first < other.first+other.count:
				what = other.month + " and " + e.month + " were closed with the same invoice numbers"
			default:
				continue
			}
			found = append(found, flaw{
				months: []string{other.month, e.month},
				twice:  other.month == e.month,
				detail: fmt.Sprintf("%s, at %s and at %s, by gateways that were not aware of each other",
					what, other.at.Format(time.RFC3339), e.at.Format(time.RFC3339)),
				fix: "look for customers that were billed twice",
			})
		}
	}
	return found
}

// concernsLatest reports whether a flaw is next to the last closed month. It is old news once another month is closed.
func (c *catalog) concernsLatest(f flaw) bool {
	months := c.months()
	return slices.Contains(f.months, months[len(months)-1])
}

// refresh looks at the fleet's documents, records this gateway's prices, and makes the copies that are missing.
func (b *Biller) refresh(ctx context.Context) *catalog {
	c := b.look(ctx)
	err := b.record(ctx, c)
	if b.copying.take(ctx) != nil {
		return c
	}
	defer b.copying.release()
	var troubles concerns
	for _, e := range slices.Concat(c.closings, c.prices) {
		err = cmp.Or(err, b.copy(ctx, c, e))
	}
	if err != nil {
		troubles.warn(err.Error())
	}
	for _, f := range c.flaws() {
		switch {
		case !c.concernsLatest(f):
		case f.hole || f.twice:
			troubles.addGap(wrongSum(kindClosing, f.fix, "invoices: %s", f.detail))
		default:
			troubles.warn(f.detail + ": " + f.fix)
		}
	}
	if ctx.Err() == nil {
		b.mu.Lock()
		b.troubles = troubles
		b.mu.Unlock()
	}
	return c
}

// copy gives a document to the data directory and the database, if they lack it.
func (b *Biller) copy(ctx context.Context, c *catalog, e entry) error {
	holders := c.holders[e.name]
	toDir := b.dir.path != "" && !(slices.Contains(holders, holder(b.dir)) && b.dir.isIntact(ctx, e.name))
	toDatabase := c.shared && !slices.Contains(holders, holder(b.Database))
	if !toDir && !toDatabase {
		return nil
	}
	content, err := c.fetch(ctx, e)
	if err != nil {
		return err
	}
	if toDir {
		err = b.dir.PutDocument(ctx, e.name, content)
	}
	if toDatabase {
		err = errors.Join(err, b.Database.PutDocument(ctx, e.name, content))
	}
	if err != nil {
		return fmt.Errorf("saving a copy of %s: %w", e.name, err)
	}
	return nil
}

// Import takes in the closed months and the earlier prices of another data directory, and hands them to the fleet.
// It returns the months that were new. A second call adds nothing.
func (b *Biller) Import(ctx context.Context, dataDir string) (months []string, err error) {
	source := directoryIn(dataDir)
	names, err := source.Documents(ctx)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	c := b.look(ctx)
	for _, name := range names {
		e, _ := parseEntry(name) // the directory lists no other names
		known := c.holders[name] != nil
		content, err := source.Document(ctx, name)
		if err != nil && known {
			continue
		}
		if err == nil {
			_, err = b.keep(ctx, name, content)
		}
		if err != nil {
			return months, fmt.Errorf("importing invoices/%s: %w", name, err)
		}
		if !known && e.month != "" {
			months = append(months, e.month)
		}
	}
	b.refresh(ctx)
	b.spread(ctx)
	return months, nil
}

// keep stores a document in the data directory, or else in the database. It returns which.
func (b *Biller) keep(ctx context.Context, name string, content []byte) (holder, error) {
	err := b.dir.PutDocument(ctx, name, content)
	if err != nil && b.Database != nil {
		return b.Database, b.Database.PutDocument(ctx, name, content)
	}
	return b.dir, err
}
