package route

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// preflight is a head that announces one header, or none, and counts how often its fields are read.
type preflight struct {
	head
	announced string
	reads     int
}

func (p *preflight) Announces(name string) bool { return name == p.announced }
func (p *preflight) SetPath(path string)        { p.path = path }

func (p *preflight) Header(name string) (string, bool) {
	p.reads++
	return p.head.Header(name)
}

func (p *preflight) Query(name string) (string, bool) {
	p.reads++
	return p.head.Query(name)
}

func exactly(name string, n int) []FieldMatch {
	return []FieldMatch{{Name: name, Exact: true, Value: strconv.Itoa(n)}}
}

// drawTenantRules returns ordinary rules, mixed with enough values of some fields for an index.
func drawTenantRules(t *rapid.T) []Rule {
	rules := rapid.SliceOfN(rapid.Custom(drawRule), 0, 6).Draw(t, "rules")
	for _, field := range rapid.SliceOfN(rapid.SampledFrom([]string{"X", "y", "?x"}), 1, 3).Draw(t, "fields") {
		for n := range minIndexedValues + 4 {
			r := Rule{Path: rapid.SampledFrom([]string{"", "/a/*", "/b"}).Draw(t, "path")}
			if rapid.IntRange(0, 3).Draw(t, "is unusual") == 0 {
				r = drawRule(t)
			}
			if field == "?x" {
				r.Query = append(r.Query, exactly("x", n%minIndexedValues)...)
			} else {
				r.Headers = append(r.Headers, exactly(field, n%minIndexedValues)...)
			}
			rules = append(rules, r)
		}
	}
	return rapid.Permutation(rules).Draw(t, "order")
}

// withoutIndexes returns a table of the same rules that tries their fields one by one.
func withoutIndexes(indexed *Table, path func(*pattern) pattern) *Table {
	t := &Table{rules: indexed.rules}
	for n, r := range t.rules {
		r.path = path(&r.path)
		t.insert(int32(n), &r)
	}
	return t
}

func TestIndexedFieldsKeepTheFirstMatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rules := drawTenantRules(t)
		table, err := Compile(rules)
		if err != nil || len(table.indexes) == 0 {
			t.Fatalf("the table has no index, and the error is %v", err)
		}
		spellings := table.Spellings(func(int) bool { return true })
		linearSpellings := *spellings
		linearSpellings.loose = *withoutIndexes(table, (*pattern).loosened)
		for range 10 {
			h := &preflight{head: *drawHead(t), announced: rapid.SampledFrom([]string{"", "", "x", "y"}).Draw(t, "announced")}
			isAnnounced := func(f FieldMatch) bool { return h.Announces(strings.ToLower(f.Name)) }
			remaining := slices.Clone(rules)
			for i := range remaining {
				remaining[i].Headers = slices.DeleteFunc(slices.Clone(rules[i].Headers), isAnnounced)
			}
			if got, want := table.Match(h), naiveMatch(remaining, &h.head); got != want {
				t.Fatalf("%+v: rule %d, want %d", h, got, want)
			}
			h.path = "/A" + h.path
			taken := table.Match(h)
			if got, want := spellings.Find(h, taken), linearSpellings.Find(h, taken); !slices.Equal(got, want) {
				t.Fatalf("%+v: lookalikes %v, want %v", h, got, want)
			}
		}
	})
}

func TestOtherTenantsRulesAreNotTried(t *testing.T) {
	const tenants = 1000
	var rules []Rule
	for n := range tenants {
		rules = append(rules,
			Rule{Path: "/a", Headers: append(exactly("Version", 2), exactly("Tenant", n)...)},
			Rule{Path: "/a", Query: exactly("tenant", n)})
	}
	table, err := Compile(rules)
	if err != nil {
		t.Fatal(err)
	}
	h := &preflight{head: head{path: "/a", headers: map[string]string{"version": "2", "tenant": "999"}, query: map[string]string{"tenant": "998"}}}
	if got, want := table.Match(h), 2*998+1; got != want || h.reads > 5 {
		t.Errorf("got rule %d after %d reads of fields, want %d after at most 5", got, h.reads, want)
	}
	h.path, h.reads = "/A", 0
	if got := table.Spellings(func(int) bool { return true }).Find(h, -1); len(got) != 2 || h.reads > 5 {
		t.Errorf("got the lookalikes %v after %d reads of fields, want 2 after at most 5", got, h.reads)
	}
}
