package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// requests is how many requests of one kind a gateway gets. Code that runs this often is on the request's way; startup,
// dialing and timers run far less often.
const requests = 5000

const config = `
node: {name: structure, data_dir: ""}
admin: {address: %q}
listeners: [{name: web, address: %q}]
pools: [{name: up, protocol: %s, endpoints: [{address: %q}]}]
routes: [{name: all, match: {path: /*}, pool: up}]
dimensions: [{name: user, from: "header:x-user-id"}]
policies: [{name: per-user, dimensions: [user], limit: %d, window: 24h}]
telemetry: {log: {level: error}}
`

type requestKind struct {
	name          string
	limit, status int
	grpc          bool
}

// printEntered builds weir with coverage counters and prints the files under gateway/ that each kind of request enters.
func printEntered() error {
	dir, err := os.MkdirTemp("", "weir-structure-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a leftover in the temporary directory is harmless
	binary := filepath.Join(dir, "weir")
	if _, err := goCommand("build", "-pgo=off", "-covermode=atomic", "-coverpkg=.,./gateway/...", "-o", binary, "."); err != nil {
		return err
	}
	fmt.Print("| request | files entered under gateway/ | files |\n|---|---:|---|\n")
	for _, kind := range []requestKind{
		{name: "proxied GET", limit: 2 * requests, status: 200},
		{name: "429", limit: 1, status: 429},
		{name: "gRPC call", limit: 2 * requests, status: 200, grpc: true},
	} {
		counters, err := os.MkdirTemp(dir, "")
		if err != nil {
			return err
		}
		if err := kind.drive(binary, counters); err != nil {
			return fmt.Errorf("%s: %w", kind.name, err)
		}
		profile, err := goCommand("tool", "covdata", "textfmt", "-i", counters, "-o", "/dev/stdout")
		if err != nil {
			return err
		}
		files := enteredFiles(string(profile))
		fmt.Printf("| %s | %d | %s |\n", kind.name, len(files), strings.Join(files, " "))
	}
	fmt.Println()
	return nil
}

// enteredFiles returns the files of a coverage profile in which some block ran for every request.
func enteredFiles(profile string) (files []string) {
	for line := range strings.SplitSeq(profile, "\n") {
		file, _, _ := strings.Cut(line, ".go:")
		file, inGateway := strings.CutPrefix(file, "weir/gateway/")
		if count, _ := strconv.Atoi(line[strings.LastIndexByte(line, ' ')+1:]); inGateway && count >= requests {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// drive starts the gateway, sends it the requests on one connection and stops it. The gateway leaves its counters in dir.
func (kind requestKind) drive(binary, dir string) error {
	protocol, method, message := "http1", "GET", ""
	header := http.Header{"X-User-Id": {"1"}, "Content-Type": {"text/plain"}}
	if kind.grpc {
		protocol, method, message = "h2c", "POST", "\x00\x00\x00\x00\x00"
		header.Set("Content-Type", "application/grpc")
		header.Set("Te", "trailers")
	}
	var protocols http.Protocols
	protocols.SetHTTP1(!kind.grpc)
	protocols.SetUnencryptedHTTP2(kind.grpc)
	upstream := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		if kind.grpc {
			w.Header()["Content-Length"] = nil
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		}
		_, _ = io.WriteString(w, "\x00\x00\x00\x00\x02ok")
	}))
	upstream.Config.Protocols = &protocols
	upstream.Start()
	defer upstream.Close()

	admin, web := httptest.NewUnstartedServer(nil).Listener, httptest.NewUnstartedServer(nil).Listener // two free ports
	admin.Close()
	web.Close()
	text := fmt.Appendf(nil, config, admin.Addr(), web.Addr(), protocol, upstream.Listener.Addr(), kind.limit)
	if err := os.WriteFile(filepath.Join(dir, "config.yaml"), text, 0o600); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, "run", "-c", "config.yaml")
	cmd.Dir, cmd.Env, cmd.Stderr = dir, []string{"GOCOVERDIR=" + dir}, os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	defer cmd.Process.Kill() //nolint:errcheck // it has normally exited by then
	for range 200 {
		if conn, err := net.Dial("tcp", web.Addr().String()); err == nil {
			conn.Close()
			break
		}
		time.Sleep(50 * time.Millisecond)
	}

	client := &http.Client{Transport: &http.Transport{Protocols: &protocols, DisableCompression: true}}
	for i := range requests + 1 { // the first one dials, and uses up a limit of 1
		req, err := http.NewRequestWithContext(ctx, method, "http://"+web.Addr().String()+"/shop.Orders/Get", strings.NewReader(message))
		if err != nil {
			return err
		}
		req.Header = header
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if err != nil {
			return err
		}
		if i > 0 && resp.StatusCode != kind.status || kind.grpc && resp.Trailer.Get("Grpc-Status") != "0" {
			return fmt.Errorf("unexpected response: %s %v %v", resp.Status, resp.Header, resp.Trailer)
		}
	}
	client.CloseIdleConnections()
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return cmd.Wait()
}
