package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/pool"
	"weir/internal/admin/api"
)

// progressWith returns the progress of a drain at an idle gateway and another one.
func progressWith(other api.GatewayDrain) api.DrainProgress {
	other.Gateway = "gw-2"
	p := api.DrainProgress{Pool: "api", Endpoint: "a:80", InFlight: other.InFlight, Streams: other.Streams}
	p.Gateways = []api.GatewayDrain{{Gateway: "gw-1", Drained: true}, other}
	p.Idle = !isInUse(&p)
	return p
}

// answering returns each answer once, and then repeats the last. An answer is a progress or an error.
func answering(answers ...any) func(context.Context) (api.DrainProgress, error) {
	return func(context.Context) (api.DrainProgress, error) {
		next := answers[0]
		if len(answers) > 1 {
			answers = answers[1:]
		}
		progress, _ := next.(api.DrainProgress)
		err, _ := next.(error)
		return progress, err
	}
}

func TestDrainWait(t *testing.T) {
	idle := progressWith(api.GatewayDrain{Drained: true})
	busy := progressWith(api.GatewayDrain{Drained: true, InFlight: 1, Streams: 2})
	late := progressWith(api.GatewayDrain{InService: []string{"api"}})
	shared := progressWith(api.GatewayDrain{Drained: true, InService: []string{"chat"}})
	silent, isolated, over := idle, idle, late
	silent.Idle = false
	silent.Missing = []pool.MissingGateway{{Gateway: "gw-3", Reason: "did not answer"}}
	isolated.Idle = false
	isolated.Isolated = "gw-1 is in no cluster"
	over.Gateways = over.Gateways[1:]
	down := &api.UnreachableError{Address: "gw-1", Err: io.EOF}

	for name, c := range map[string]struct {
		answers []any
		code    int
		took    time.Duration
		says    string
	}{
		"idle":               {answers: []any{idle}, took: drainPoll},
		"a late request":     {answers: []any{idle, busy, idle}, took: 3 * drainPoll},
		"a gateway returns":  {answers: []any{silent, late, down, idle}, took: 4 * drainPoll},
		"busy":               {answers: []any{busy}, code: exitInUse, took: time.Minute, says: "1 request and 2 streams left on gw-2"},
		"not applied":        {answers: []any{late}, code: exitInUse, took: time.Minute, says: "the drain has not reached gw-2"},
		"in another pool":    {answers: []any{shared}, code: exitInUse, took: time.Minute, says: "in service in pool chat"},
		"silent":             {answers: []any{silent}, code: exitUnconfirmed, took: time.Minute, says: "gw-3 did not answer"},
		"isolated":           {answers: []any{busy, isolated}, code: exitUnconfirmed, took: 2 * drainPoll, says: "in no cluster"},
		"back in service":    {answers: []any{busy, over}, code: exitFailed, took: drainPoll, says: "no longer drained"},
		"the gateway's gone": {answers: []any{busy, down}, code: exitFailed, took: time.Minute, says: "cannot reach"},
		"a lasting error":    {answers: []any{errors.New("bad token")}, code: exitFailed, says: "bad token"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			w := drainWait{timeout: time.Minute, log: &log, ask: answering(c.answers...)}
			start := time.Now()
			_, err := w.run(t.Context())
			code, message := exitFine, ""
			if err != nil {
				code = exitFailed
				message = err.Error()
			}
			if exit, hasCode := errors.AsType[exitError](err); hasCode {
				code = exit.code
			}
			if took := time.Since(start); code != c.code || took != c.took || !strings.Contains(message, c.says) {
				t.Errorf("%s: got exit code %d after %v with %q, want %d after %v with %q", name, code, took, message, c.code, c.took, c.says)
			}
			if lines := strings.Count(log.String(), "\n"); c.took == time.Minute && (lines < 4 || lines > 5) {
				t.Errorf("%s: got %d lines of progress in a minute, want one every 15 s:\n%s", name, lines, &log)
			}
		})
	}
}

func TestDrainWaitClosesTheStreamsThatItMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var calls []time.Duration
		w := drainWait{timeout: time.Minute, log: io.Discard, ask: answering(progressWith(api.GatewayDrain{Drained: true, Streams: 1}))}
		w.closing = &api.ClosedStreams{Missing: []pool.MissingGateway{{Gateway: "gw-2"}}}
		w.closeStreams = func(context.Context) (*api.ClosedStreams, error) {
			calls = append(calls, time.Since(start))
			return new(api.ClosedStreams), nil
		}
		w.run(t.Context())
		if want := []time.Duration{2 * time.Second, 27 * time.Second, 52 * time.Second}; !slices.Equal(calls, want) {
			t.Errorf("closed the streams again after %v, want %v", calls, want)
		}
	})
}
