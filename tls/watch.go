package tls

import (
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/files/filewatch"
	"weir/internal/files/pemfile"
)

// timing is how often the Store does what it does by itself.
type timing struct {
	rotate    time.Duration // between two ticket keys
	acmePoll  time.Duration // longest time between two looks at a certificate
	acmeRetry time.Duration // after the first order that the authority refuses; doubles up to an hour
}

var defaultTiming = timing{rotate: 12 * time.Hour, acmePoll: 10 * time.Minute, acmeRetry: 2 * time.Minute}

// Run reloads changed files, rotates ticket keys and maintains ACME certificates until ctx ends. A missing, partial or mismatched
// file is logged once and ignored. Call Run once, after the listeners accept, because the CA calls back at once. It leaves no
// goroutine behind.
func (s *Store) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.rotateKeys(ctx) })
	wg.Go(func() { s.watcher.Run(ctx, s.refresh) })
	s.runACME(ctx)
	wg.Wait()
}

func (s *Store) rotateKeys(ctx context.Context) {
	t := time.NewTicker(s.timing.rotate)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			s.rotate()
		}
	}
}

// runACME runs the active ACME client, and the next one after a reload that brought another.
func (s *Store) runACME(ctx context.Context) {
	for ctx.Err() == nil {
		a := s.view.Load().acme
		life, end := context.WithCancel(ctx)
		var wg sync.WaitGroup
		if a != nil {
			wg.Go(func() { a.run(life, s.timing) })
		}
		for ctx.Err() == nil && s.view.Load().acme == a {
			select {
			case <-ctx.Done():
			case <-s.changedACME:
			}
		}
		end()
		wg.Wait()
	}
}

// files lists what v was loaded from.
func (v *view) files() []string {
	var out []string
	for _, p := range v.pairs {
		out = append(out, p.files.Cert, p.files.Key)
	}
	for files := range v.hostPairs {
		out = append(out, files.Cert, files.Key)
	}
	return slices.AppendSeq(out, maps.Keys(v.clientCAs))
}

// report is a log line that waits until its subject is active and no lock is held.
type report struct {
	level slog.Level
	text  string
	args  []any
}

func warningReports(warnings []string) (reports []report) {
	for _, w := range warnings {
		reports = append(reports, report{slog.LevelWarn, pemfile.ChangedWarning, []any{"warning", w}})
	}
	return reports
}

// refresh activates what changed on disk and is valid; the rest stays as it is.
func (s *Store) refresh() {
	s.mu.Lock()
	reports := s.refreshLocked()
	s.mu.Unlock()
	for _, r := range reports {
		s.view.Load().o.Log.Log(context.Background(), r.level, r.text, r.args...)
	}
}

func (s *Store) refreshLocked() []report {
	old := s.view.Load()
	v := &view{
		o:         old.o,
		acme:      old.acme,
		pairs:     slices.Clone(old.pairs),
		hostPairs: maps.Clone(old.hostPairs),
		clientCAs: maps.Clone(old.clientCAs),
	}
	var changed bool
	var reports []report
	for path := range old.clientCAs {
		isNew, r := s.refreshClientCALocked(v, path)
		reports = append(reports, r...)
		changed = changed || isNew
	}
	current := func(p *pair) *pair {
		next, r := s.refreshPairLocked(p)
		reports = append(reports, r...)
		changed = changed || next != nil
		return cmp.Or(next, p)
	}
	for i, p := range old.pairs {
		v.pairs[i] = current(p)
	}
	for files, p := range old.hostPairs {
		v.hostPairs[files] = current(p)
	}
	if !changed {
		return reports
	}
	v.configure()
	s.installLocked(v)
	return reports
}

// refreshPairLocked returns the pair as it is on disk now, or nil if that is the same or no good.
func (s *Store) refreshPairLocked(p *pair) (*pair, []report) {
	use := pairUse{p.files, p.needsNames}
	cert, key, sum, err := readPair(p.files)
	if err == nil && sum == p.sum {
		delete(s.bad, use)
		return nil, nil
	}
	if seen, ok := s.bad[use]; ok && seen == sum {
		return nil, nil
	}
	var next *pair
	if err == nil {
		next, err = parsePair(p.files, cert, key, sum, p.needsNames)
	}
	if err != nil {
		s.bad[use] = sum
		return nil, []report{{slog.LevelError, "cannot use the changed certificate, keeping the previous one",
			[]any{"error", err, "not_after", p.cert.Leaf.NotAfter}}}
	}
	delete(s.bad, use)
	return next, append(warningReports(next.warnings), report{slog.LevelInfo, "certificate reloaded",
		[]any{"file", p.files.Cert, "names", next.names, "not_after", next.cert.Leaf.NotAfter}})
}

// refreshClientCALocked puts a client CA file as it is on disk into v and reports whether it differs and is good.
func (s *Store) refreshClientCALocked(v *view, path string) (changed bool, reports []report) {
	text, err := filewatch.Read("client CA", path)
	sum := digest(sha256.Sum256(text))
	if err == nil && sum == v.clientCAs[path].sum {
		delete(s.badClientCAs, path)
		return false, nil
	}
	if sum == s.badClientCAs[path] {
		return false, nil
	}
	var roots *pemfile.Bundle
	if err == nil {
		roots, err = pemfile.Certificates(pemfile.File{Name: path, Data: text})
	}
	if err != nil {
		s.badClientCAs[path] = sum
		return false, []report{{slog.LevelError, "cannot use the changed client CA, keeping the previous one", []any{"error", err}}}
	}
	v.clientCAs[path] = clientCA{sum: sum, roots: roots.Pool()}
	delete(s.badClientCAs, path)
	return true, append(warningReports(roots.Warnings(time.Now())),
		report{slog.LevelInfo, "client CA reloaded, session tickets dropped", []any{"file", path}})
}
