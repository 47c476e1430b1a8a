package outlook

import (
	"encoding/json"
	"testing"

	"weir/gateway/policy/quota"
)

func TestUnchangedSheetIsNotSentAgain(t *testing.T) {
	a, b := quota.Reading{Bucket: quota.Bucket{Identity: 1}, Total: 5}, quota.Reading{Bucket: quota.Bucket{Identity: 2}}
	var last sheet
	exchange := func(call []byte, readings ...quota.Reading) (reply []byte) {
		t.Helper()
		reply, err := sheet{Readings: readings}.encode(call)
		if err == nil {
			last, err = decodeSheet(reply, last)
		}
		if err != nil || len(last.Readings) != 2 || last.Readings[0].Total != a.Total {
			t.Fatalf("%+v, %v", last, err)
		}
		return reply
	}
	if reply := exchange(nil, a, b); !json.Valid(reply) {
		t.Errorf("an older version gets %q", reply)
	}
	if reply := exchange(last.sum[:], b, a); len(reply) != 0 {
		t.Errorf("the same readings take %d bytes", len(reply))
	}
	a.Total++
	exchange(last.sum[:], a, b)
}

func TestALargeFleetAsksFewPeers(t *testing.T) {
	running := []string{"a", "b", "c", "d", "e"}
	asked := map[string]bool{}
	for range 100 {
		peers := fewPeers(running, "a", true)
		if len(peers) != peersAsked {
			t.Fatalf("an update asks %v", peers)
		}
		for _, name := range peers {
			asked[name] = true
		}
	}
	if len(asked) != 4 || asked["a"] {
		t.Errorf("the updates asked %v", asked)
	}
	if peers := fewPeers(running, "a", false); peers != nil {
		t.Errorf("with a local quota, an update asks only %v", peers)
	}
	if peers := fewPeers(running[:4], "a", true); peers != nil {
		t.Errorf("in a fleet of four, an update asks only %v", peers)
	}
}

func TestSheetsOfOtherVersionsAreRead(t *testing.T) {
	for text, isValid := range map[string]bool{
		`{"Since":"2026-01-01T00:00:00Z","Readings":null}`:                 true,
		`{"Later":{"a":[1]},"Readings":[],"Since":"2026-01-01T00:00:00Z"}`: true,
		`{"Since":"2026-01-01T00:00:00Z","Readings":[{}`:                   false,
	} {
		if s, err := decodeSheet([]byte(text), sheet{}); (err == nil) != isValid || s.Since.Year() != 2026 {
			t.Errorf("%s reads as %+v, with the error %v", text, s, err)
		}
	}
}
