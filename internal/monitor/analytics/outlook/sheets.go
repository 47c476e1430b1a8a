package outlook

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/base/timeslice"
	"weir/internal/cluster/rpc"
)

// A gateway's readings can be a megabyte of JSON, and seldom change while it is idle. So a call lists the SHA-256 of the sheets that
// the caller has. The reply is empty if its sheet is among them, and otherwise gzipped. Older versions send no list, and plain JSON.

const maxSheetBytes = 64 << 20

// sheet is one gateway's readings.
type sheet struct {
	Since    time.Time
	Readings []quota.Reading

	sum [sha256.Size]byte // of the JSON that it came as
}

// encode returns the reply to a call.
func (s sheet) encode(call []byte) ([]byte, error) {
	s.Readings = slices.SortedFunc(slices.Values(s.Readings), func(a, b quota.Reading) int {
		return cmp.Or(cmp.Compare(a.Identity, b.Identity), cmp.Compare(a.Hash.Lo, b.Hash.Lo))
	})
	var slicer timeslice.Slicer
	text, err := s.marshal(&slicer)
	if err != nil || len(call) == 0 {
		return text, err
	}
	if sum := sha256.Sum256(text); bytes.Contains(call, sum[:]) {
		return nil, nil
	}
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // The level is valid.
	for part := range slices.Chunk(text, 32<<10) {
		_, _ = w.Write(part) // Close returns the error too.
		slicer.Yield()
	}
	err = w.Close()
	return packed.Bytes(), err
}

// decodeSheet reads a reply. last is the gateway's previous sheet.
func decodeSheet(reply []byte, last sheet) (s sheet, err error) {
	if len(reply) == 0 {
		return last, nil
	}
	if r, notGzip := gzip.NewReader(bytes.NewReader(reply)); notGzip == nil {
		if reply, err = io.ReadAll(io.LimitReader(r, maxSheetBytes)); err != nil {
			return s, err
		}
	}
	s.sum = sha256.Sum256(reply)
	err = s.unmarshal(json.NewDecoder(bytes.NewReader(reply)))
	return s, err
}

// marshal is json.Marshal, one reading at a time.
func (s sheet) marshal(slicer *timeslice.Slicer) ([]byte, error) {
	text := bytes.NewBufferString(`{"Since":"` + s.Since.Format(time.RFC3339Nano) + `","Readings":[`)
	encoder := json.NewEncoder(text)
	for i := range s.Readings {
		if i > 0 {
			text.WriteByte(',')
		}
		if err := encoder.Encode(&s.Readings[i]); err != nil {
			return nil, err
		}
		slicer.Yield()
	}
	text.WriteString("]}")
	return text.Bytes(), nil
}

// unmarshal is json.Unmarshal, one reading at a time.
func (s *sheet) unmarshal(d *json.Decoder) error {
	field, err := d.Token()
	for err == nil && field != json.Delim('}') {
		field, err = d.Token()
		switch field {
		case nil, json.Delim('}'):
		case "Since":
			err = d.Decode(&s.Since)
		case "Readings":
			err = s.unmarshalReadings(d)
		default:
			err = d.Decode(new(json.RawMessage))
		}
	}
	return err
}

func (s *sheet) unmarshalReadings(d *json.Decoder) error {
	if start, err := d.Token(); start == nil { // Older versions send null for none.
		return err
	}
	var slicer timeslice.Slicer
	for d.More() {
		var r quota.Reading
		if err := d.Decode(&r); err != nil {
			return err
		}
		s.Readings = append(s.Readings, r)
		slicer.Yield()
	}
	_, err := d.Token()
	return err
}

// peersAsked is how many gateways a regular update asks. Asking all would make a fleet's cost grow with the square of its size.
const peersAsked = 3

// fewPeers returns random gateways for a regular update, or nil if it must ask all. Every gateway knows a shared count, and needs
// the others only to learn of keys, which they pass on. But only its own gateway knows a local count.
func fewPeers(running []string, self string, areAllShared bool) []string {
	others := slices.DeleteFunc(slices.Clone(running), func(name string) bool { return name == self })
	if len(others) <= peersAsked || !areAllShared {
		return nil
	}
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:peersAsked]
}

// askSheets returns the sheets of some gateways, or of all others if peers is nil. It also returns the names of those that sent none.
// The caller holds updating.
func (o *Outlook) askSheets(ctx context.Context, peers []string) (sheets map[string]sheet, unreached []string) {
	if peers != nil { // They are seldom the same as the last time.
		o.sheets = nil
	}
	call := make([]byte, 1) // never empty
	for _, s := range o.sheets {
		call = append(call, s.sum[:]...)
	}
	sheets = map[string]sheet{}
	for _, reply := range o.callForReadings(ctx, peers, call) {
		s, err := decodeSheet(reply.Value, o.sheets[reply.Node])
		if reply.Err != nil || err != nil {
			unreached = append(unreached, reply.Node)
			continue
		}
		sheets[reply.Node] = s
	}
	if peers == nil {
		o.sheets = sheets
	}
	return sheets, unreached
}

// callForReadings calls some gateways, or all others if peers is nil.
func (o *Outlook) callForReadings(ctx context.Context, peers []string, call []byte) []rpc.Reply[[]byte] {
	if peers == nil {
		return rpc.CallAll(ctx, o.from.Fleet, readingsMethod, call)
	}
	return rpc.CallEach(ctx, o.from.Fleet, readingsMethod, peers, call)
}
