package main

import (
	"bufio"
	"bytes"
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/tests/bench/stats"
)

const (
	idleConnections = 2000
	idleSettles     = 3 * time.Second
	firstRequests   = 21
	handshakers     = 8
)

// fullHandshake resumes no session, and offers only the key exchange that all gateways have.
var fullHandshake = &cryptotls.Config{
	InsecureSkipVerify: true,
	ServerName:         "api.example.com",
	CurvePreferences:   []cryptotls.CurveID{cryptotls.X25519},
}

// askOnce sends the benchmark's request, and reads its response, which must have status 200.
func askOnce(c net.Conn) error { return expectStatus(c, http.StatusOK) }

// expectStatus is askOnce for any status.
func expectStatus(c net.Conn, status int) error {
	_ = c.SetDeadline(time.Now().Add(10 * time.Second)) // the write reports a closed connection
	if _, err := c.Write(rawRequest(requestPath)); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode == status {
		return err
	}
	return fmt.Errorf("the response has status %d, not %d", resp.StatusCode, status)
}

// firstRequest returns how long the first request after a handshake takes. It leaves Nagle's algorithm on, as many clients do.
func firstRequest(address string) (time.Duration, error) {
	tcp, err := net.Dial("tcp", address)
	if err != nil {
		return 0, err
	}
	defer tcp.Close()
	c := cryptotls.Client(tcp, fullHandshake)
	if err := errors.Join(tcp.(*net.TCPConn).SetNoDelay(false), c.Handshake()); err != nil {
		return 0, err
	}
	began := time.Now()
	err = askOnce(c)
	return time.Since(began), err
}

// runHandshakes is the child process of loadHandshakes. It prints how many requests were answered.
func runHandshakes(address string, d time.Duration) error {
	end := time.Now().Add(d)
	var answered atomic.Int64
	failures := make([]error, handshakers)
	var all sync.WaitGroup
	for i := range failures {
		all.Go(func() {
			for failures[i] == nil && time.Now().Before(end) {
				_, failures[i] = firstRequest(address)
				answered.Add(1)
			}
		})
	}
	all.Wait()
	fmt.Println(answered.Load())
	return errors.Join(failures...)
}

// ownLoad returns a loader that runs a subcommand of this program, which prints how many requests were answered.
func ownLoad(subcommand string) loader {
	return func(ctx context.Context, opt *options, l *leg, d time.Duration) (wrkResult, error) {
		return runOwnLoad(ctx, opt, subcommand, l, d)
	}
}

func runOwnLoad(ctx context.Context, opt *options, subcommand string, l *leg, d time.Duration) (wrkResult, error) {
	self, err := os.Executable()
	if err != nil {
		return wrkResult{}, err
	}
	var out bytes.Buffer
	cmd := pinned(ctx, opt.loadCore, self, subcommand, "-targets", l.address, "-duration", d.String())
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	if err := startPreferred(cmd); err != nil {
		return wrkResult{}, err
	}
	if err := cmd.Wait(); err != nil {
		return wrkResult{}, err
	}
	result := wrkResult{Elapsed: d}
	_, err = fmt.Fscan(&out, &result.Requests)
	return result, err
}

// idleBytes returns the resident memory that each idle connection adds to a gateway.
func idleBytes(l *leg, conf *cryptotls.Config) (float64, error) {
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close() // the measurement is over
		}
	}()
	resident := func(connections int) (float64, error) {
		for len(open) < connections {
			c, err := dial(l.address, conf)
			if err != nil {
				return 0, err
			}
			open = append(open, c)
			if err := askOnce(c); err != nil {
				return 0, err
			}
		}
		time.Sleep(idleSettles) // the collector gives memory back meanwhile
		return residentMiB(l.server.pid())
	}
	const warm = 100
	before, err := resident(warm)
	if err != nil {
		return 0, err
	}
	after, err := resident(warm + idleConnections)
	return (after - before) * (1 << 20) / idleConnections, err
}

// connectionFigure is a row of the table about connections.
type connectionFigure struct {
	key, name string
	tls       bool
	inTurn    bool // The gateways are not measured at the same time.
	unit      string
	measure   func(*leg) (float64, error)
}

func connectionFigures() []connectionFigure {
	memory := func(conf *cryptotls.Config) func(*leg) (float64, error) {
		return func(l *leg) (float64, error) {
			each, err := idleBytes(l, conf)
			return each / 1000, err
		}
	}
	first := func(l *leg) (float64, error) {
		var took []float64
		for range firstRequests {
			d, err := firstRequest(l.address)
			if err != nil {
				return 0, err
			}
			took = append(took, d.Seconds()*1000)
		}
		return stats.Of(took).Median, nil
	}
	return []connectionFigure{
		{key: "idle", name: "memory per idle connection, cleartext", unit: "kB", measure: memory(nil)},
		{key: "idle-tls", name: "memory per idle connection, TLS", tls: true, unit: "kB", measure: memory(fullHandshake)},
		{key: "first", name: "first request after a TLS handshake, Nagle on", tls: true, unit: "ms", inTurn: true, measure: first},
	}
}

// measureConnections returns the section about connections.
func measureConnections(ctx context.Context, opt *options) (string, error) {
	var b strings.Builder
	b.WriteString("\n## Connections\n\n| |")
	legs := without(opt.legs, legBareNginx, legTwin)
	for _, leg := range legs {
		fmt.Fprintf(&b, " %s |", titleOf(leg))
	}
	fmt.Fprintf(&b, "\n|---|%s\n", strings.Repeat("--:|", len(legs)))
	for _, f := range connectionFigures() {
		if !opt.wants(f.key) {
			continue
		}
		cells, err := f.row(ctx, opt, legs)
		if err != nil {
			return "", fmt.Errorf("%s: %w", f.name, err)
		}
		fmt.Fprintf(&b, "| %s | %s |\n", f.name, strings.Join(cells, " | "))
	}
	fmt.Fprintf(&b, "\nMemory is the growth in resident set size over %d connections that have each served one request. "+
		"nginx preallocates part of its connection memory at startup. weir runs without huge pages here, because they add a fixed amount.\n", idleConnections)
	return b.String(), nil
}

// row returns the median of the rounds for each gateway.
func (f connectionFigure) row(ctx context.Context, opt *options, names []string) (cells []string, err error) {
	values := make([][]float64, len(names))
	for range opt.rounds {
		if err := f.addRound(ctx, opt, names, values); err != nil {
			return nil, err
		}
	}
	for _, rounds := range values {
		cells = append(cells, fmt.Sprintf("%.1f %s", stats.Of(rounds).Median, f.unit))
	}
	return cells, nil
}

// addRound starts the gateways, and appends a figure to the values of each.
func (f connectionFigure) addRound(ctx context.Context, opt *options, names []string, values [][]float64) error {
	set := settings{Edge: true, TLS: f.tls, SmallPages: true}
	r, err := newRig(ctx, opt, set)
	if err != nil {
		return err
	}
	defer r.close()
	legs, err := scenario{settings: set, legs: names}.start(ctx, r)
	if err != nil {
		return err
	}
	var turn sync.Mutex
	return atOnce(legs, func(i int, l *leg) error {
		if f.inTurn {
			turn.Lock()
			defer turn.Unlock()
		}
		value, err := f.measure(l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		values[i] = append(values[i], value)
		return nil
	})
}
