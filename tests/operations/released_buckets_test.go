package operations

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// openReleasedCrowd starts a gateway on a buckets.state with several values, in which 22,000 clients are used up.
func openReleasedCrowd(t *testing.T, release string) {
	const clients = 22_000
	const config = `
node: {name: crowd, data_dir: "@data"}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
`
	data := t.TempDir()
	harness.NoError(t, os.CopyFS(data, os.DirFS(filepath.Join("testdata", "released", release, "crowd"))))
	if filled := moveBucketsToNow(t, filepath.Join(data, "buckets.state")); filled < 2 {
		t.Fatalf("buckets.state has debts in %d values, want several", filled)
	}
	w := harness.Start(t, config+harness.ReadPage(t, "testdata/released/crowd.yaml"), map[string]string{"data": data})
	client := w.Client()
	expect := func(number, want int) {
		t.Helper()
		resp, err := client.Get(w.URL(fmt.Sprint("/?client=", number)))
		harness.NoError(t, err)
		defer resp.Body.Close()
		io.Copy(io.Discard, resp.Body)
		if resp.StatusCode != want {
			t.Fatalf("client %d gets %s, want %d", number, resp.Status, want)
		}
	}
	// The file is in the order of the keys' hashes, so a sample covers each value.
	for number := 1; number <= clients; number += 20 {
		expect(number, 429)
	}
	expect(clients+1, 200)
}

// releasedBuckets is a value of buckets.state. The test declares the released format itself, so that a change to
// weir's own types can't rewrite the file unnoticed.
type releasedBuckets struct {
	At    time.Time
	Debts map[uint64][]struct {
		Key          struct{ Hi, Lo uint64 }
		Tier         struct{ N, Per, Burst int64 }
		FullAt       int64
		Refill, Size float64
		Shared       bool
	}
	Penalties []struct {
		ID struct {
			Policy string
			Shadow bool
			Key    struct{ Hi, Lo uint64 }
		}
		Name, Scope                            string
		Strikes                                int
		Since, Until, RetryAt, Forget, Version int64
	}
}

func (b *releasedBuckets) move(shift time.Duration) {
	b.At = b.At.Add(shift)
	for _, debts := range b.Debts {
		for i := range debts {
			debts[i].FullAt += shift.Milliseconds()
		}
	}
	for i := range b.Penalties {
		p := &b.Penalties[i]
		for _, at := range []*int64{&p.Since, &p.Until, &p.RetryAt, &p.Forget, &p.Version} {
			*at += shift.Microseconds()
		}
	}
}

// moveBucketsToNow shifts the times in a buckets.state as if it had just been saved, because buckets refill and
// penalties end while weir is down. It returns how many of the file's values have debts.
func moveBucketsToNow(t *testing.T, path string) (filled int) {
	content := harness.ReadPage(t, path)
	rest := strings.NewReader(content[:len(content)-crc32.Size])
	var moved bytes.Buffer
	encoder := gob.NewEncoder(&moved)
	now := time.Now()
	for decoder := gob.NewDecoder(rest); rest.Len() > 0; {
		var value releasedBuckets
		harness.NoError(t, decoder.Decode(&value))
		value.move(now.Sub(value.At))
		harness.NoError(t, encoder.Encode(value))
		for _, debts := range value.Debts {
			if len(debts) > 0 {
				filled++
				break
			}
		}
	}
	harness.NoError(t, os.WriteFile(path, binary.BigEndian.AppendUint32(moved.Bytes(), crc32.ChecksumIEEE(moved.Bytes())), 0o600))
	return filled
}
