package config

import (
	"fmt"
	"testing"
)

const quotasInTokyo = `
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: api, respond: {}, auth: {require: [key]}}]
usage: {timezone: Asia/Tokyo}
policies:
  - {name: monthly, dimensions: [customer], algorithm: quota, limit: 9, window: month}
  - {name: daily, parent: monthly, dimensions: [key_id], window: day}
  - {name: bucket, parent: monthly, algorithm: token_bucket, window: 1s}
  - {name: credit, dimensions: [customer], algorithm: quota, limit: 9, window: never}
  - {name: total, algorithm: quota, limit: 9, window: month}
  - {name: share, parent: total, dimensions: [customer]}
  - {name: chosen, dimensions: [customer], algorithm: quota, limit: 9, window: month, timezone: UTC}
  - {name: heir, parent: chosen}
`

func TestCustomersQuotaDefaultsToTheZoneOfUsage(t *testing.T) {
	want := map[string]string{
		"monthly": "Asia/Tokyo",
		"daily":   "Asia/Tokyo",
		"share":   "Asia/Tokyo",
		"stored":  "Asia/Tokyo",
		"bucket":  "UTC",
		"credit":  "UTC",
		"total":   "UTC",
		"chosen":  "UTC",
		"heir":    "UTC",
	}
	const stored = "{name: stored, dimensions: [customer], algorithm: quota, limit: 9, window: week}"
	file, err := Parse("f", []byte(quotasInTokyo), noEnv)
	if err != nil {
		t.Fatal(err)
	}
	served, err := file.With([]Extra{{Name: "stored", Text: []byte(stored)}})
	if err != nil {
		t.Fatal(err)
	}
	simulated, err := ParseLimits([]Source{{Name: "f", Text: []byte(quotasInTokyo)}, {Name: "g", Text: []byte(stored)}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for use, c := range map[string]*Config{"served": served, "simulated": simulated} {
		got := map[string]string{}
		for i := range c.Policies {
			got[c.Policies[i].Name] = c.Policies[i].Timezone
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("the %s policies have the zones %v, want %v", use, got, want)
		}
	}
}

func TestDefaultZoneKeepsTheHash(t *testing.T) {
	hashWith := func(keys string) string {
		const quota = "  - {name: p, dimensions: [customer], algorithm: quota, limit: 9, window: month, %s}"
		c, err := Parse("f", fmt.Appendf([]byte(quotasInTokyo), quota, keys), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		return c.Hash()
	}
	omitted := hashWith("")
	if former := hashWith("timezone: UTC"); omitted != former {
		t.Errorf("the hash is %s without a zone, want %s as with the former default", omitted, former)
	}
	if hashWith("timezone: Europe/Berlin") == omitted {
		t.Error("a written zone does not change the hash")
	}
}
