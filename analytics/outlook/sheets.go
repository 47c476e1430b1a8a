package outlook

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"
	"slices"
	"time"

	"weir/gateway/quota"
	"weir/internal/rpc"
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
	text, err := json.Marshal(s)
	if err != nil || len(call) == 0 {
		return text, err
	}
	if sum := sha256.Sum256(text); bytes.Contains(call, sum[:]) {
		return nil, nil
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(text)
	err = cmp.Or(err, w.Close())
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
	err = json.Unmarshal(reply, &s)
	return s, err
}

// askSheets returns the other gateways' sheets, and the names of those that sent none. The caller holds updating.
func (o *Outlook) askSheets(ctx context.Context) (sheets map[string]sheet, unreached []string) {
	call := make([]byte, 1) // never empty
	for _, s := range o.sheets {
		call = append(call, s.sum[:]...)
	}
	sheets = map[string]sheet{}
	for _, reply := range rpc.CallAll(ctx, o.from.Fleet, readingsMethod, call) {
		s, err := decodeSheet(reply.Value, o.sheets[reply.Node])
		if reply.Err != nil || err != nil {
			unreached = append(unreached, reply.Node)
			continue
		}
		sheets[reply.Node] = s
	}
	o.sheets = sheets
	return sheets, unreached
}
