package keyowner

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
)

var someTerms = Terms{Algorithm: 2, Limit: 100, Burst: 120, Per: time.Minute, MaxWait: time.Second, Parts: 60, Paced: true}

func someRecords(shift mono.Time) []record {
	return []record{
		{kind: kindSpent, flags: flagOpen, id: 7, table: 1, terms: someTerms, key: Key{1, 2}, units: 3, at: shift + 900, until: shift + 950},
		{
			kind: kindAnswer, flags: flagSameTerms | flagGranted, table: 1, terms: someTerms, at: shift + 800, until: shift + 800,
			decision: Decision{OK: true, Left: 4, Wait: 5, Retry: Never, Reset: Unknown}, bucket: []Spend{{shift - 50, 2}, {shift + 70, 1}},
		},
		{kind: kindAsk, table: 2, terms: Terms{Limit: 1, Burst: 1, Permits: true, WaitsForLost: true}, at: shift, until: shift},
	}
}

func encode(records []record, now mono.Time) []byte {
	var e encoder
	for i := range records {
		e.put(&records[i])
	}
	stamp(e.b, needsAck, now)
	return e.b
}

func TestTimesMoveToTheReceiversClock(t *testing.T) {
	d, flags := newDecoder(encode(someRecords(0), 1000), 5000)
	for i, want := range someRecords(4000) {
		got := *d.next()
		if got.kind != kindAnswer {
			got.decision, got.bucket = Decision{}, nil // The decoder reuses its record.
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("record %d is %+v, want %+v", i, got, want)
		}
	}
	if d.next() != nil || d.err != nil || flags != needsAck {
		t.Errorf("the message has more records, the error %v, or the flags %b", d.err, flags)
	}
}

func TestAMessageThatIsCutShortIsAnError(t *testing.T) {
	message := encode(someRecords(0)[:1], 1000)
	for length := range message {
		d, _ := newDecoder(message[:length], 0)
		if r := d.next(); r != nil || d.err == nil && length != headerLen {
			t.Errorf("%d of %d bytes give %v and the error %v", length, len(message), r, d.err)
		}
	}
}

func TestSlotsDependOnlyOnTheMembers(t *testing.T) {
	a, b, c, d := newLink("a"), newLink("b"), newLink("c"), newLink("d")
	var direct, changed slots
	direct.assign([]*Link{b, c, d}, b)
	for _, members := range [][]*Link{{a}, {a, b}, nil, {c, a}, {a, b, c}, {d, c, b}} {
		changed.assign(members, a)
	}
	owned := map[*Link]int{}
	for i := range direct.all {
		owned[direct.all[i].owner]++
		if direct.all[i].owner != changed.all[i].owner {
			t.Fatalf("slot %d has two owners", i)
		}
	}
	if shares := []int{owned[b], owned[c], owned[d]}; slices.Min(shares) < len(direct.all)*3/10 {
		t.Errorf("three members own %v slots", shares)
	}
}
