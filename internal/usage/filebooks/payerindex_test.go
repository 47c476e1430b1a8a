package filebooks

import (
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"weir/internal/usage"
	"weir/internal/usage/books"
)

// manyPayers returns two rows for each payer. Some customers have several keys, and some payers lack a dimension.
func manyPayers(n int) (rows []usage.Row) {
	for i := range n {
		values := map[string]string{"customer": fmt.Sprint("c", i/2), "key": fmt.Sprint("k", i), usage.ByPlan: "gold"}
		values["model"] = []string{"", "small", "large"}[i%3]
		if i%17 == 0 {
			delete(values, "customer")
		}
		for _, route := range []string{"a", "b"} {
			key := usage.Key{Payer: usage.NewPayer(values), Route: route}
			rows = append(rows, usage.Row{Key: key, Counts: usage.Counts{Requests: int64(i + 1), Units: 300}})
		}
	}
	return rows
}

// plainSums answers a query by payer and route without a block.
func plainSums(rows []usage.Row, q usage.Query) books.Sums {
	sums := books.Sums{}
	for _, row := range rows {
		selected := true
		for name, want := range q.Where {
			value := row.Payer.Get(name)
			if name == usage.ByRoute {
				value = row.Route
			}
			selected = selected && value == want
		}
		for name, wanted := range q.Among {
			selected = selected && slices.Contains(wanted, row.Payer.Get(name))
		}
		if selected {
			sums.At(row.Key).Add(row.Counts)
		}
	}
	return sums
}

var byPayerAndRoute = []string{usage.ByPayer, usage.ByRoute}

func TestIndexFindsWhatAFullReadFinds(t *testing.T) {
	values := map[string][]string{
		"customer":    {"", "c0", "c1", "c8", "c20", "c90", "k1", "nobody"},
		"key":         {"", "k1", "k2", "k17", "k41", "k180"},
		"model":       {"", "small", "large"},
		usage.ByPlan:  {"gold", "free"},
		usage.ByRoute: {"a", "c"},
	}
	rapid.Check(t, func(t *rapid.T) {
		rows := manyPayers(rapid.IntRange(0, 400).Draw(t, "payers"))
		q := usage.Query{By: byPayerAndRoute, Where: map[string]string{}, Among: map[string][]string{}}
		for _, name := range []string{"customer", "key", "model", usage.ByPlan, usage.ByRoute} {
			value := rapid.SampledFrom(values[name])
			switch kind := rapid.IntRange(0, 4).Draw(t, "filter"); {
			case kind == 3:
				q.Where[name] = value.Draw(t, name)
			case kind == 4 && name != usage.ByRoute:
				q.Among[name] = rapid.SliceOfN(value, 0, 6).Draw(t, name)
			}
		}
		got := books.Sums{}
		if err := newReader(&q).add(got, encode(rows)); err != nil {
			t.Fatal(err)
		}
		if want := plainSums(rows, q); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v returned %v, want %v", q, got.Rows(), want.Rows())
		}
	})
}

func TestLookupReadsFewPayers(t *testing.T) {
	_, index := split(encode(manyPayers(20_000)))
	q := usage.Query{Where: map[string]string{"customer": "c4321", "model": "small"}}
	payers, ok := index.find(filtersOf(&q))
	if !ok || len(payers) == 0 || len(payers) > len(index.payers)/500 {
		t.Errorf("the lookup read %d of %d bytes (index used: %t), want at most 0.2 %%", len(payers), len(index.payers), ok)
	}
}

func TestDamageNeverChangesALookup(t *testing.T) {
	rows := manyPayers(2 * minIndexed)
	block := encode(rows)
	q := usage.Query{By: byPayerAndRoute, Where: map[string]string{"customer": "c7"}}
	want := plainSums(rows, q)
	for i := range block {
		for _, bits := range []byte{1, 2, 0x10, 0x80, 0xff} {
			damaged := slices.Clone(block)
			damaged[i] ^= bits
			got := books.Sums{}
			err := newReader(&q).add(got, damaged)
			if !errors.Is(err, errDamaged) && !reflect.DeepEqual(got, want) {
				t.Fatalf("with byte %d changed by %#x, the lookup returned %v and %v, want %v", i, bits, got.Rows(), err, want.Rows())
			}
		}
	}
}

// Earlier releases read the index as a label, and everything after the labels as payers.
func TestIndexIsAnUnusedLabel(t *testing.T) {
	block := cursor(encode(manyPayers(minIndexed))[crc32.Size:])
	var routes []string
	for labels := block.field(); len(labels) > 0; labels.field() {
		routes = append(routes, string(labels.field()))
	}
	payers := 0
	for ; len(block) > 0; block.field() {
		block.field()
		payers++
	}
	if want := []string{"a", "b", indexLabel}; !slices.Equal(routes, want) || payers != minIndexed {
		t.Errorf("the block has the labels %q and %d payers, want %q and %d", routes, payers, want, minIndexed)
	}
}
