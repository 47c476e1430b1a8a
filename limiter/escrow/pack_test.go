package escrow

import (
	"bytes"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestPagesAgainstAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := pages{seed: rapid.Uint64().Draw(t, "seed")}
		model := map[Key][]byte{}
		for step := range 20 {
			first := rapid.IntRange(0, 300).Draw(t, "first")
			size := rapid.SampledFrom([]int{0, 0, 1, 20, 200}).Draw(t, "size")
			for i := range rapid.IntRange(1, 300).Draw(t, "keys") {
				k := keyOf(first + i)
				delete(model, k)
				if size > 0 {
					model[k] = bytes.Repeat([]byte{byte(step + i)}, size)
				}
				p.put(k, model[k])
			}
			var keys []Key
			for at := uint64(0); at < positions; {
				keys, at = p.appendKeys(keys, at)
			}
			got := map[Key][]byte{}
			for _, k := range keys {
				got[k] = p.get(k)
			}
			if len(keys) != len(model) || p.keys != len(model) || !maps.EqualFunc(got, model, bytes.Equal) {
				t.Fatalf("%d keys differ from the model's %d", len(keys), len(model))
			}
		}
	})
}

func TestPackingKeepsAnEntry(t *testing.T) {
	var all writers
	rapid.Check(t, func(t *rapid.T) {
		e := entry{
			version:      rapid.Uint64Range(1, math.MaxInt64).Draw(t, "version"),
			allowed:      rapid.Uint32().Draw(t, "allowed"),
			refused:      rapid.Uint32().Draw(t, "refused"),
			resets:       rapid.Uint32().Draw(t, "resets"),
			bequeathedTo: rapid.Uint16().Draw(t, "bequeathed"),
			uncopied:     rapid.Bool().Draw(t, "uncopied"),
		}
		until := rapid.SampledFrom([]Time{1, month, Endless}).Draw(t, "until")
		unsaved := []Time{0, math.MaxInt64}
		for range rapid.IntRange(0, 200).Draw(t, "lines") {
			until = until.Add(rapid.SampledFrom([]time.Duration{0, 1, 1500 * ms, time.Minute}).Draw(t, "step"))
			unsaved = append(unsaved, until)
			e.lines = append(e.lines, line{
				origin:   derive(0, rapid.Uint64Max(150).Draw(t, "origin")),
				until:    until,
				spent:    rapid.Int64Min(0).Draw(t, "spent"),
				returned: rapid.Int64Min(0).Draw(t, "returned"),
				version:  rapid.SampledFrom([]uint64{0, e.version, unpublished}).Draw(t, "logged"),
			})
		}
		e.unsavedFrom = rapid.SampledFrom(unsaved).Draw(t, "unsaved")
		var got entry
		all.unpack(all.pack(nil, &e), &got)
		if !reflect.DeepEqual(got, e) {
			t.Fatalf("got %+v, want %+v", got, e)
		}
	})
}

func TestLogAgainstAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var log keyLog
		var version uint64
		model := map[Key]uint64{}
		for range 12 {
			version += rapid.SampledFrom([]uint64{0, 0, 3, 1 << 32}).Draw(t, "gap")
			stride := rapid.IntRange(1, 5).Draw(t, "stride")
			for i := range rapid.SampledFrom([]int{1, 100, 700}).Draw(t, "keys") {
				k := keyOf(i * stride)
				log.remove(model[k])
				version++
				model[k] = version
				log.add(version, k, 1)
			}
			log.compact()
			want := append([]uint64{0}, slices.Sorted(maps.Values(model))...)
			want = want[rapid.IntRange(0, len(want)-1).Draw(t, "from"):]
			got := []uint64{want[0]}
			for v, it := range log.after(want[0]) {
				if model[it.key] != v {
					t.Fatalf("%v has version %d, want %d", it.key, v, model[it.key])
				}
				got = append(got, v)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	})
}

// packAll packs every key that can be packed, without waiting until it is idle.
func packAll(g *gateway) {
	for _, s := range g.node.shards {
		for _, e := range s.entries {
			if e.share != nil && e.share.published == noClaim {
				s.releaseShareLocked(e)
			}
			s.restLocked(e)
		}
	}
}

func TestKeyStaysPackedUntilItsSecondRequest(t *testing.T) {
	w := startWorld(t, 1, Use{Limit: 2})
	g := w.gateways[0]
	var out Result
	g.table.Take(w.ask(g, Key{Lo: 1}, 1), &out)
	g.table.Debit(w.ask(g, Key{Lo: 2}, 1))
	estimate := w.ask(g, Key{Lo: 3}, 1)
	estimate.Open = true
	g.table.Take(estimate, &out)
	g.table.Close(&out.Hold)
	expect(t, "keys in use after one request each", len(g.table.shard(Key{}).entries), 0)

	g.table.Take(w.ask(g, Key{Lo: 1}, 1), &out)
	expect(t, "the count at the second request", out.Used, 2)
	expect(t, "keys in use after it", len(g.table.shard(Key{}).entries), 1)
}

func TestKeysOfSeldomScannedShardsArePacked(t *testing.T) {
	w := startWorld(t, 3, Use{Shared: true, Limit: 100})
	g := w.gateways[0]
	for i := range uint64(2 * fewInUse) {
		g.table.Take(w.ask(g, Key{Lo: i}, 1), new(Result))
	}
	w.run(idleAfter / 2)
	expect(t, "keys in use at first", len(g.table.shard(Key{}).entries), 2*fewInUse)
	w.run(2 * scanEvery)
	expect(t, "keys in use later", len(g.table.shard(Key{}).entries), 0)
}

func TestAMessageReadsOnlyPartOfALogWithNothingToSend(t *testing.T) {
	w := startWorld(t, 2, Use{Shared: true, Limit: 100})
	g, bystander := w.gateways[0], w.gateways[1]
	for i := range 1000 {
		g.table.Take(w.ask(g, hashedKey(i), 1), new(Result))
	}
	w.run(10 * time.Second)
	var body recordWriter
	_, whole := bystander.node.writeLog(&body, &peer{maxMessage: 100 * keyBytes})
	expect(t, "bytes for a joining peer", len(body.bytes), 0)
	expect(t, "whether the whole log was read", whole, false)
}

// When pages merge during a scan, the scan resumes in the middle of a page.
func TestAScanVisitsEachKeyOnceWhenPagesMerge(t *testing.T) {
	const total = 4 * keysPerPage
	var p pages
	for i := range total {
		p.put(keyOf(i), []byte{1})
	}
	keys, next := p.appendKeys(nil, 0)
	if len(keys) == 0 || next == positions {
		t.Fatalf("the first page has %d of %d keys, want only some", len(keys), total)
	}

	p.resize(len(p.all) / 2)
	for next < positions {
		keys, next = p.appendKeys(keys, next)
	}
	expect(t, "visits of a scan during which pages merged", len(keys), total)
	for i := range total {
		if !slices.Contains(keys, keyOf(i)) {
			t.Errorf("the scan missed key %d, want it visited once", i)
		}
	}
}
