package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"weir/config"
)

const (
	changesPath = "/api/v1/changes"

	dryRunUsage = "show what would change, and change nothing"
	dryRunDone  = "dry run: nothing was changed"
)

var (
	errNoChanges      = errors.New("this gateway's version keeps no history of changes: upgrade it")
	errNothingChanged = errors.New("nothing was changed")
)

func changePath(id uint64) string { return fmt.Sprintf("%s/%d", changesPath, id) }

// outcome is what a commit did, or would do.
type outcome struct {
	ID       uint64 // 0 if nothing was committed
	Items    []outcomeItem
	Diff     []difference
	Warnings config.Faults

	gateway *apiFlags
}

type outcomeItem struct{ Kind, Name, Result string }

func (i outcomeItem) verb() string {
	if i.Result == "changed" {
		return "updated"
	}
	return i.Result
}

// difference keeps its values as JSON, so that numbers and the order of keys print as sent.
type difference struct {
	Path     string
	Old, New json.RawMessage
}

// commit posts body, which may be nil, to a path at or below changesPath.
func (f *apiFlags) commit(ctx context.Context, path string, body any, dryRun bool) (*outcome, error) {
	if dryRun {
		path += "?dry_run=true"
	}
	o := &outcome{gateway: f}
	err := f.callChanges(ctx, http.MethodPost, path, body, o)
	switch {
	case errors.As(err, new(config.Faults)):
		err = errors.Join(err, errNothingChanged)
	case !dryRun && slices.ContainsFunc(lostReply, func(lost error) bool { return errors.Is(err, lost) }):
		err = fmt.Errorf("%w\nthe change may have been made: check with weir changes", err)
	}
	return o, err
}

// lostReply lists the errors after which the gateway may have acted on the request.
var lostReply = []error{context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET}

// callChanges is call for a path that came with the history of changes. An older gateway gives errNoChanges.
func (f *apiFlags) callChanges(ctx context.Context, method, path string, in any, out ...any) error {
	err := f.call(ctx, method, path, in, out...)
	if errors.As(err, new(notFoundError)) {
		index, failed := f.send(ctx, http.MethodGet, "/", nil, nil)
		switch {
		case failed != nil:
		case !bytes.HasPrefix(index.body, []byte("weir ")):
			return index.foreign()
		case !bytes.Contains(index.body, []byte(changesPath)):
			return errNoChanges
		}
	}
	return err
}

// knownTo reports whether another gateway's history has this commit, as it does if the two share a store.
// Comparing the logs' names would not do, because a copied control.db keeps its name.
func (o *outcome) knownTo(ctx context.Context, other *apiFlags) bool {
	var here, there change
	return o.ID != 0 &&
		other.call(ctx, http.MethodGet, changePath(o.ID), nil, &there) == nil &&
		o.gateway.call(ctx, http.MethodGet, changePath(o.ID), nil, &here) == nil &&
		here.Time.Equal(there.Time) && here.Node == there.Node && here.From == there.From
}

func (o *outcome) count(result string) (n int) {
	for _, item := range o.Items {
		if item.Result == result {
			n++
		}
	}
	return n
}

func printDiff(out io.Writer, prefix string, diff []difference) {
	value := func(raw json.RawMessage) string {
		var b bytes.Buffer
		if json.Compact(&b, raw) != nil || b.String() == "null" {
			return "(none)"
		}
		return b.String()
	}
	for _, d := range diff {
		fmt.Fprintf(out, "%s  %s: %s -> %s\n", prefix, oneLine(d.Path), value(d.Old), value(d.New))
	}
}

// oneLine keeps another user's text from breaking a table or steering the terminal.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}
