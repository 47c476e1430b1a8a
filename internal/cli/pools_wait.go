package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/base/backoff"
	"weir/internal/base/printable"
)

// The exit codes of weir pools drain.
const (
	exitInUse       = 3
	exitUnconfirmed = 4
)

const (
	drainPoll       = 250 * time.Millisecond
	drainCallGrace  = 5 * time.Second  // for a call that is under way at the timeout
	progressAtMost  = 2 * time.Second  // between two lines of progress
	progressAtLeast = 15 * time.Second // likewise, if nothing has changed
	closeAgainAfter = 25 * time.Second // longer than a gateway takes to close its streams
	gatewaysNamed   = 5                // in one clause
)

// drainWait waits until the fleet has nothing left on a server.
type drainWait struct {
	timeout      time.Duration
	log          io.Writer // gets the progress
	ask          func(context.Context) (api.DrainProgress, error)
	closeStreams func(context.Context) (*api.ClosedStreams, error)

	closing  *api.ClosedStreams // the last result of closing the streams; nil if they stay open
	closedAt time.Time
	shown    string // the last line of progress
	shownAt  time.Time
}

// run returns the last answer. Its error has the command's exit code.
func (w *drainWait) run(ctx context.Context) (p api.DrainProgress, err error) {
	start := time.Now()
	w.closedAt = start
	ctx, cancel := context.WithTimeout(ctx, w.timeout+drainCallGrace)
	defer cancel()
	// A request that picked the server just before the drain may not be counted yet, so one quiet answer is not enough.
	for wasQuiet, wasIdle := false, false; ; {
		p, err = w.ask(ctx)
		isQuiet := err == nil && !isInUse(&p)
		isLate := time.Since(start) >= w.timeout
		switch {
		case err != nil && (isLate || !isTemporary(err)):
			return p, err
		case err != nil:
			w.show(start, err.Error())
		case isDrainOver(&p):
			return p, fmt.Errorf("%s is no longer drained in pool %s: weir changes shows who returned it to service", p.Endpoint, p.Pool)
		case p.Idle && wasIdle:
			return p, nil
		case p.Idle: // The next answer decides.
		case isQuiet && (isLate || (wasQuiet && p.Isolated != "")):
			return p, exitError{fmt.Errorf("cannot confirm that %s is idle: %s", p.Endpoint, w.describe(&p)), exitUnconfirmed}
		case isLate:
			text := fmt.Sprintf("%s is still in use after %s: %s", p.Endpoint, printable.ExactDuration(w.timeout), w.describe(&p))
			return p, exitError{errors.New(text), exitInUse}
		default:
			w.show(start, w.describe(&p))
			w.closeAgainIfDue(ctx, &p)
		}
		wasQuiet = isQuiet
		wasIdle = err == nil && p.Idle
		if !backoff.Sleep(ctx, drainPoll) {
			return p, fmt.Errorf("waiting for the drain: %w", ctx.Err())
		}
	}
}

// isTemporary reports whether a gateway that restarts or is busy can cause err.
func isTemporary(err error) bool {
	status, hasStatus := errors.AsType[*api.StatusError](err)
	return errors.As(err, new(*api.UnreachableError)) || (hasStatus && status.Status >= http.StatusInternalServerError)
}

// isInUse reports whether a gateway that answered has something on the server, or would send it new requests.
func isInUse(p *api.DrainProgress) bool {
	return p.InFlight+p.Streams > 0 || slices.ContainsFunc(p.Gateways, func(g api.GatewayDrain) bool { return len(g.InService) > 0 })
}

// isDrainOver reports whether the server is back in service, because no gateway has its drain.
func isDrainOver(p *api.DrainProgress) bool {
	return len(p.Missing) == 0 && isInUse(p) && !slices.ContainsFunc(p.Gateways, func(g api.GatewayDrain) bool { return g.Drained })
}

// closeAgainIfDue reaches the gateways that missed the last call, and the streams that have opened since.
func (w *drainWait) closeAgainIfDue(ctx context.Context, p *api.DrainProgress) {
	if w.closing == nil {
		return
	}
	// The call repeats the drain, so it must not follow an operator's weir pools ready that has reached only some gateways.
	if slices.ContainsFunc(p.Gateways, func(g api.GatewayDrain) bool { return slices.Contains(g.InService, p.Pool) }) {
		return
	}
	isDue := func(g api.GatewayDrain) bool {
		wasMissed := slices.ContainsFunc(w.closing.Missing, func(m pool.MissingGateway) bool { return m.Gateway == g.Gateway })
		pause := closeAgainAfter
		if wasMissed {
			pause = progressAtMost
		}
		return g.Streams > 0 && time.Since(w.closedAt) >= pause
	}
	if !slices.ContainsFunc(p.Gateways, isDue) {
		return
	}
	closing, err := w.closeStreams(ctx)
	w.closedAt = time.Now()
	if err != nil {
		fmt.Fprintln(w.log, "warning: cannot close the remaining streams:", oneLine(err.Error()))
	} else if closing != nil {
		w.closing = closing
	}
}

// show prints a line of progress, unless the last one is recent.
func (w *drainWait) show(start time.Time, text string) {
	pause := progressAtMost
	if text == w.shown {
		pause = progressAtLeast
	}
	if time.Since(w.shownAt) < pause {
		return
	}
	w.shown = text
	w.shownAt = time.Now()
	fmt.Fprintf(w.log, "waiting (%s): %s\n", time.Since(start).Round(time.Second), oneLine(text))
}

// describe says what keeps the server from being idle.
func (w *drainWait) describe(p *api.DrainProgress) string {
	var busy, late, clauses []string
	otherPools := map[string]bool{}
	for _, g := range p.Gateways {
		if g.InFlight+g.Streams > 0 {
			busy = append(busy, g.Gateway)
		}
		for _, name := range g.InService {
			if name == p.Pool {
				late = append(late, g.Gateway)
			} else {
				otherPools[name] = true
			}
		}
	}
	if len(busy) > 0 {
		left := printable.Count(p.InFlight, "request") + " and " + printable.Count(p.Streams, "stream")
		clauses = append(clauses, left+" left on "+printable.List(busy, gatewaysNamed))
	}
	if p.Streams > 0 && w.closing == nil {
		clauses = append(clauses, "--close-streams would end the streams")
	}
	if len(late) > 0 {
		clauses = append(clauses, "the drain has not reached "+printable.List(late, gatewaysNamed))
	}
	if len(otherPools) > 0 {
		names := printable.List(slices.Sorted(maps.Keys(otherPools)), gatewaysNamed)
		clauses = append(clauses, "the server is still in service in pool "+names+", so drain it there too")
	}
	if len(p.Missing) > 0 {
		clauses = append(clauses, pool.DescribeMissing(p.Missing))
	}
	if p.Isolated != "" {
		clauses = append(clauses, p.Isolated)
	}
	return oneLine(strings.Join(clauses, "; "))
}
