package billing

import (
	"context"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"time"

	"weir/internal/config"
	"weir/internal/config/lint"
)

// terms are the parts of a configuration that decide a bill.
type terms struct {
	Prices []config.Price `json:"prices"`
	Routes []string       `json:"routes"`
	Units  string         `json:"units,omitempty"` // usage.units, if a price depends on it
	// Policies describes how each policy counts whose counts or costs are billed.
	Policies map[string]string `json:"policies,omitempty"`
	Warnings []string          `json:"warnings,omitempty"`
	// Customers has the plans of the file's customers.
	Customers map[string]string `json:"customers,omitempty"`
	// Defaults has the default plans of routes.
	Defaults map[string]string `json:"defaults,omitempty"`

	// The terms of release 1fe6e86 lack the fields below.

	By    []string `json:"by,omitempty"` // The dimensions that say who gets an invoice.
	Plans []string `json:"plans,omitempty"`
	// Listed has the file's customers. It replaces Customers, which only that release reads.
	Listed map[string]listing `json:"listed,omitempty"`
}

// version is terms from some time on.
type version struct {
	terms
	since   time.Time // zero: this gateway has them, and the fleet's last edit differs
	skipped int       // versions before it that were not read

	// Only for this gateway's terms:
	content  []byte // the document
	checksum string
	conf     *config.Config
	hashing  string
}

func termsOf(conf *config.Config) terms {
	t := terms{Prices: conf.AllPrices(), Policies: map[string]string{}}
	if len(t.Prices) == 0 {
		return t
	}
	for i := range conf.Routes {
		t.Routes = append(t.Routes, conf.Routes[i].Name)
	}
	slices.Sort(t.Routes)
	secrets := conf.Secrets()
	stored := func(expression string) string { // terms are only compared, so a digest can stand for a secret
		if secrets.Expression(expression) == expression {
			return expression
		}
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(expression)))
	}
	priced := map[string]bool{}
	byCost := false // the highest cost is billed
	for _, p := range t.Prices {
		priced[p.Policy] = true
		if p.Measure == "units" && p.Policy == "" && len(p.FormerPolicies) == 0 {
			t.Units = conf.Usage.Units
			byCost = t.Units == ""
		}
	}
	for i := range conf.Policies {
		p := &conf.Policies[i]
		setsUnits := byCost && p.MayEnforce() && p.Algorithm != "concurrency" && (p.Cost != "1" || p.Settle != "")
		setsUnits = setsUnits && !config.ChargesMoney(conf, p)
		if priced[p.Name] || p.Name == t.Units || setsUnits {
			t.Policies[p.Name] = fmt.Sprintf("off=%t cost=%q settle=%q when=%q routes=%q",
				p.Mode == "off", stored(p.Cost), stored(p.Settle), stored(p.When), p.Routes)
		}
		if setsUnits && p.HasBothModes() { // The mode decides whether a request's cost is billed.
			t.Policies[p.Name] += " mode=" + p.Mode
			for _, o := range p.Overrides {
				if o.Mode != "" {
					t.Policies[p.Name] += fmt.Sprintf(" %s=%q", o.Mode, stored(o.When))
				}
			}
		}
	}
	for _, text := range lint.PolicyBillingWarnings(conf) {
		t.Warnings = append(t.Warnings, text)
	}
	return t
}

// versionOf returns the terms of a configuration, with their document.
func (b *Biller) versionOf(conf *config.Config) (v *version, err error) {
	known := b.terms.Load()
	if known != nil && known.conf == conf {
		return known, nil
	}
	schema := b.schema()
	v = &version{terms: termsOf(conf), conf: conf, hashing: hashing(schema)}
	v.notePlans(conf, schema)
	if known != nil && known.hashing == v.hashing && reflect.DeepEqual(known.conf.AllPrices(), v.Prices) {
		v.Prices = known.Prices
	} else if v.Prices, err = withHashes(v.Prices, schema); err != nil {
		return nil, err
	}
	v.content, err = encode(context.Background(), v.terms, nil)
	if err != nil {
		return nil, err
	}
	v.checksum = checksum(v.content)
	b.terms.Store(v)
	return v, nil
}

// record stores this gateway's terms once, if they are not the fleet's latest, and adds them to c.
// So a gateway that lags behind an edit does not undo it in the history.
func (b *Biller) record(ctx context.Context, c *catalog) error {
	if b.dir.path == "" && b.Database == nil {
		return nil
	}
	if err := b.noting.take(ctx); err != nil {
		return err
	}
	defer b.noting.release()
	v, err := b.versionOf(b.Config())
	if err != nil {
		return err
	}
	sum := v.checksum
	if sum == b.recorded {
		return nil
	}
	at := time.Now()
	if n := len(c.prices); n > 0 && c.prices[n-1].at.After(at) { // another gateway's clock is ahead
		at = c.prices[n-1].at.Add(time.Millisecond)
	}
	isLatest := len(c.prices) > 0 && c.prices[len(c.prices)-1].checksum == sum
	// A gateway that never had prices, such as one that only proxies, has not removed the fleet's.
	neverPriced := len(v.Prices) == 0 && b.recorded == ""
	if neverPriced {
		return nil
	}
	if !isLatest {
		name := pricesName(at, v.content)
		keeper, err := b.keep(ctx, name, v.content)
		if err != nil {
			return fmt.Errorf("recording the prices to detect later edits: %w", err)
		}
		c.add(name, keeper)
		c.sort()
	}
	b.recorded = sum
	return nil
}

// maxVersions bounds the versions that one statement reads: the first, and the latest ones.
const maxVersions = 32

// withCurrent is pricesSince. It ends with an entry without a time if the current terms are not the fleet's latest.
func (c *catalog) withCurrent(current *version, from time.Time) []entry {
	entries := c.pricesSince(from)
	if len(entries) > 0 && entries[len(entries)-1].checksum == current.checksum {
		return entries
	}
	return append(slices.Clip(entries), entry{checksum: current.checksum})
}

// readVersions reads at most maxVersions of the entries.
func (c *catalog) readVersions(ctx context.Context, current *version, entries []entry) (list []version, unread []finding) {
	skipped := max(len(entries)-maxVersions, 0)
	for i, e := range slices.Concat(entries[:1], entries[1+skipped:]) {
		v, err := c.readVersion(ctx, current, e)
		if err != nil {
			unread = append(unread, notice(kindRepriced, "a configuration edit may have changed the month's prices: %v", err))
			continue
		}
		if i == 1 {
			v.skipped = skipped
		}
		list = append(list, v)
	}
	return list, unread
}

func (c *catalog) readVersion(ctx context.Context, current *version, e entry) (version, error) {
	if e.checksum == current.checksum {
		return version{terms: current.terms, since: e.at}, nil
	}
	v := version{since: e.at}
	err := c.read(ctx, e, &v.terms, nil)
	return v, err
}
