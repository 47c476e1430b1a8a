package config

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/base/printable"
	"weir/internal/remote/postgres"
)

// Usage says who pays for requests, and where the books are kept.
type Usage struct {
	Enabled  bool      `yaml:"enabled" default:"true" doc:"if false, usage is not recorded, but the usage store stays readable"`
	By       []string  `yaml:"by" doc:"dimensions that identify the billing account, such as [tenant]. Defaults to [customer] if the file has plans, a route that accepts API keys, or prices and a route with auth. With [], usage is recorded only by route and policy"`
	Units    string    `yaml:"units" doc:"policy whose cost determines a request's billed units; default: the highest cost among the request's policies, or 1"`
	Timezone string    `yaml:"timezone" restart:"true" default:"UTC" doc:"time zone of the usage store's hours, days and months, such as Europe/Berlin. Changing this setting requires a restart"`
	Postgres Secret    `yaml:"postgres" doc:"connection string of the database for the usage store: ${VAR} or file:/path; default: a file in data_dir. Changing the host, database or user requires a restart"`
	Hash     []string  `yaml:"hash" doc:"dimensions in usage.by to store as keyed hashes; secret dimensions are always hashed"`
	HashKey  Secret    `yaml:"hash_key" unwatched:"true" doc:"key for hashing dimensions; must be at least 16 characters and the same on all gateways. On a single gateway, the default is the secret stored in data_dir"`
	Keep     UsageKeep `yaml:"keep" restart:"true" doc:"how long the usage store keeps totals. Changing this setting requires a restart"`
	Payers   int       `yaml:"payers" default:"100000" min:"10" max:"10000000" doc:"maximum number of recent billing accounts that a gateway tracks; additional accounts are recorded as weir:overflow. A higher value uses more memory during a flood of new accounts"`
	Journal  Size      `yaml:"journal" restart:"true" default:"1GiB" min:"1MiB" doc:"disk space for records awaiting delivery to a sink; more space covers a longer outage. Changing this setting requires a restart"`

	AcceptCrashes Duration `yaml:"accept_crashes" default:"off" min:"30s" max:"24h" words:"off=0" sparse:"hash" doc:"longest usage gap after a crash that is accepted automatically, measured from the gateway's last recorded usage to its restart; invoices list these gaps"`
	GoneAfter     Duration `yaml:"gone_after" default:"never" min:"1m" words:"never=0" sparse:"hash" doc:"how long a gateway can be unreachable before it is treated as crashed, for pods that never return; set it longer than your longest network outage"`
}

// UsageKeep says how long the books keep their sums.
type UsageKeep struct {
	Hours Duration `yaml:"hours" default:"2232h" min:"24h" doc:"age at which hourly totals are rolled up into daily totals; the default is 93 days"`
	Days  Duration `yaml:"days" default:"forever" min:"24h" words:"forever=0" doc:"age at which daily totals are deleted"`
}

const (
	maxPayerDimensions = 8
	minHashKey         = 16
)

// usageColumns are the names that reports use beside those of dimensions.
var usageColumns = []string{"payer", "route", "policy", "hour", "day", "requests", "refused", "errors", "units", "bytes_in", "bytes_out", "duration_ms"}

// Location returns the time zone of the books. It was checked when u was loaded.
func (u *Usage) Location() *time.Location {
	zone, err := time.LoadLocation(u.Timezone)
	if err != nil {
		return time.UTC
	}
	return zone
}

// HashedPayers returns the dimensions of usage.by that are stored as keyed hashes.
func (c *Config) HashedPayers() (names []string) {
	for _, name := range c.Usage.By {
		if slices.Contains(c.Usage.Hash, name) || slices.ContainsFunc(c.Dimensions, func(d Dimension) bool { return d.Name == name && d.Secret }) {
			names = append(names, name)
		}
	}
	return names
}

func (k *checker) checkUsage() {
	u := &k.c.Usage
	k.checkPayers(u)
	if u.Units != "" {
		policies := namesOf(k.c.Policies, func(p *Policy) string { return p.Name })
		k.checkReference("usage.units", "policy", u.Units, &policies)
	}
	if _, err := time.LoadLocation(u.Timezone); err != nil || u.Timezone == "Local" {
		k.fault("usage.timezone", "%s is not a valid time zone: use UTC or an IANA name such as Europe/Berlin", quote(u.Timezone))
	}
	if u.Postgres != "" {
		if _, err := postgres.Open(string(u.Postgres)); err != nil {
			k.fault("usage.postgres", "%v", err)
		}
	}
	if u.Keep.Days != 0 && u.Keep.Days < u.Keep.Hours {
		k.fault("usage.keep.days", "is less than keep.hours (%s): increase it, or lower keep.hours", printable.ExactDuration(u.Keep.Hours))
	}
}

func (k *checker) checkPayers(u *Usage) {
	for i, name := range u.By {
		switch path := fmt.Sprintf("usage.by[%d]", i); {
		case name == "route", name == "policy":
			k.fault(path, "usage is always recorded by %s: remove it from this list", name)
		case slices.Contains(usageColumns, name):
			k.fault(path, "%s is a reserved column name in usage reports: use a dimension with another name", quote(name))
		case slices.Contains(u.By[:i], name):
			k.fault(path, "the dimension %s appears twice: remove one", quote(name))
		case i == maxPayerDimensions:
			k.fault(path, "a billing account can have at most %d dimensions: remove some", maxPayerDimensions)
		default:
			k.checkReference(path, "dimension", name, &k.known.dimensions)
		}
	}
	for i, name := range u.Hash {
		if !slices.Contains(u.By, name) {
			k.fault(fmt.Sprintf("usage.hash[%d]", i), "%s is not in usage.by: add the dimension to usage.by, or remove it from this list", quote(name))
		}
	}
	switch hashed := k.c.HashedPayers(); {
	case u.HashKey != "" && len(u.HashKey) < minHashKey:
		k.fault("usage.hash_key", "has fewer than %d characters: use a key from weir keygen", minHashKey)
	case u.HashKey == "" && u.Enabled && len(hashed) > 0 && (k.c.Cluster.Enabled || u.Postgres != "" || k.c.Node.DataDir == ""):
		k.fault("usage.hash_key", "is missing: %s is stored as a hash, which must be the same on every gateway and after a restart: "+
			`set hash_key to a key from weir keygen, for example through "${USAGE_KEY}"`, hashed[0])
	}
}
