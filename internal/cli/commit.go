package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/base/printable"
	"weir/internal/base/system"
	"weir/internal/config"
	"weir/internal/control/overlay"
)

const (
	dryRunUsage = "show what would change without applying it"
	dryRunDone  = "dry run: nothing was changed"
)

var errNothingChanged = errors.New("nothing was changed")

// verb says what a commit does to an item.
func verb(item overlay.Item) string {
	if item.Result == "changed" {
		return "updated"
	}
	return item.Result
}

// commitReply is what a commit did, or would do.
type commitReply = api.Reply[*overlay.Result]

// commit sends a write to the history of changes. Its errors say whether anything may have changed.
func commit[In any](ctx context.Context, f *apiFlags, e api.Endpoint[In, *overlay.Result], request In, dryRun bool) (commitReply, error) {
	reply, err := send(ctx, f, e, request)
	switch {
	case errors.As(err, new(config.Faults)):
		err = errors.Join(err, errNothingChanged)
	case !dryRun && lostReply(err):
		err = fmt.Errorf("%w\nthe change may have been made: check with weir changes", err)
	}
	return reply, err
}

// lostReply reports whether the gateway may have acted on a request that ended with err.
func lostReply(err error) bool {
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return ended || errors.Is(err, context.DeadlineExceeded) || system.IsReset(err)
}

// revision is a commit that a gateway has made. An id of 0 means that nothing was committed.
type revision struct {
	gateway *apiFlags
	id      uint64
}

// knownTo reports whether another gateway's history has this commit, as it does if the two share a store.
// Comparing the logs' names would not do, because a copied control.db keeps its name.
func (r revision) knownTo(ctx context.Context, other *apiFlags) bool {
	if r.id == 0 {
		return false
	}
	there, err := call(ctx, other, api.GetChange, api.ChangePath{ID: r.id})
	if err != nil {
		return false
	}
	here, err := call(ctx, r.gateway, api.GetChange, api.ChangePath{ID: r.id})
	return err == nil && here.Time.Equal(there.Time) && here.Node == there.Node && here.From == there.From
}

// count returns how many items of a commit have that result.
func count(r *overlay.Result, result string) (n int) {
	for _, item := range r.Items {
		if item.Result == result {
			n++
		}
	}
	return n
}

// printDiff prints the diff of a change or a commit. It reads the response's body, so that numbers and the order of keys
// print as they were sent.
func printDiff(out io.Writer, prefix string, body []byte) {
	var sent struct {
		Diff []struct {
			Path     string
			Old, New json.RawMessage
		}
	}
	_ = json.Unmarshal(body, &sent) // the client has decoded it before
	value := func(raw json.RawMessage) string {
		var b bytes.Buffer
		if json.Compact(&b, raw) != nil || b.String() == "null" {
			return "(none)"
		}
		return b.String()
	}
	for _, d := range sent.Diff {
		fmt.Fprintf(out, "%s  %s: %s -> %s\n", prefix, oneLine(d.Path), value(d.Old), value(d.New))
	}
}

// oneLine keeps another user's text from breaking a table or steering the terminal.
func oneLine(text string) string {
	return printable.Text(strings.Join(strings.FieldsFunc(text, isLineOrTab), " "))
}

func isLineOrTab(r rune) bool {
	return r == '\n' || r == '\r' || r == '\t'
}
