package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// In the row with API keys, weir is a cluster of three gateways.

const (
	trio    = 3
	apiKeys = 10_000

	trioWarmUp = 30 * time.Second // By then, each gateway has seen most keys.
	trioRound  = 10 * time.Second // A round must include the periodic saves.
)

// member is a gateway's place in its cluster.
type member struct {
	Name, DataDir string
	Bind, Seed    string
}

// ClusterKey returns the key of every cluster here.
func (member) ClusterKey() string { return base64.StdEncoding.EncodeToString(make([]byte, 32)) }

// KeyHashes returns the hashes of the API keys that keysScript sends, and of the one in requestHeaders.
func (s settings) KeyHashes() []string {
	hash := func(key string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key))) }
	hashes := []string{hash(usualKey)}
	for i := 1; i <= cmp.Or(s.Keys, apiKeys); i++ {
		hashes = append(hashes, hash(fmt.Sprint("k-", i)))
	}
	return hashes
}

// keysScript makes wrk send a random one of the API keys with each request.
func keysScript(keys int) string {
	return fmt.Sprintf(`
local head = "GET %s HTTP/1.1\r\nHost: api.example.com\r\nx-api-key: k-"
function init() math.randomseed(os.time() + tonumber(wrk.port)) end
request = function() return head .. math.random(%d) .. "\r\n\r\n" end
`, requestPath, keys)
}

// contender starts a gateway like [rig.gateway], and also its peers if it has any. env applies to the first gateway only.
func (r *rig) contender(ctx context.Context, name string, set settings, env ...string) (*leg, error) {
	isWeir := strings.HasPrefix(name, "weir") || name == legFastHTTP
	isFleet := set.Key || set.Cost.Config == "fleet"
	if !isFleet || !isWeir {
		return r.gateway(ctx, name, set, env...)
	}
	ports, err := freePorts(trio)
	if err != nil {
		return nil, err
	}
	var all []*leg
	for _, port := range ports {
		id := fmt.Sprint("-", port)
		set.Member = member{Name: id, DataDir: filepath.Join(r.dir, "data"+id), Bind: local(port), Seed: local(ports[0])}
		l, err := r.gateway(ctx, name, set, env...)
		if err != nil {
			return nil, err
		}
		all, env = append(all, l), nil
	}
	all[0].peers = all[1:]
	return all[0], awaitCluster(all[0].admin, trio)
}

// trioLoad returns the load with that many API keys.
func trioLoad(keys int) loader {
	return func(ctx context.Context, opt *options, l *leg, d time.Duration) (wrkResult, error) {
		return loadTrio(ctx, opt, l, d, keys)
	}
}

// loadTrio runs three wrk processes, each with a third of the connections. A gateway without peers gets all three.
func loadTrio(ctx context.Context, opt *options, l *leg, d time.Duration, keys int) (sum wrkResult, err error) {
	script, err := os.CreateTemp("", "weir-bench-keys-")
	if err != nil {
		return sum, err
	}
	defer os.Remove(script.Name()) //nolint:errcheck // a leftover in the temporary directory harms nobody
	_, err = script.WriteString(keysScript(keys))
	if err = errors.Join(err, script.Close()); err != nil {
		return sum, err
	}
	targets := []*leg{l, l, l}
	copy(targets[1:], l.peers)
	results := make([]wrkResult, trio)
	err = atOnce(targets, func(i int, to *leg) (err error) {
		results[i], err = runWrk(ctx, opt.loadCore, "http://"+to.address+requestPath, opt.conns/trio, d, script.Name())
		return err
	})
	for _, res := range results {
		sum.Requests += res.Requests
		sum.NonOK += res.NonOK
		sum.SocketErrors += res.SocketErrors
	}
	return sum, err
}

// sharedView is what GET /api/v1/cluster answers, as far as it is needed.
type sharedView struct {
	Nodes int `json:"nodes"`
	Heard int `json:"heard"`
}

func fleetView(admin string) (v sharedView, err error) {
	resp, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + admin + "/api/v1/cluster")
	if err != nil {
		return v, err
	}
	defer func() { _ = resp.Body.Close() }() // it is read
	return v, json.NewDecoder(resp.Body).Decode(&v)
}

// awaitCluster waits until a gateway hears all n gateways of its cluster.
func awaitCluster(admin string, n int) error {
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		v, err := fleetView(admin)
		if err == nil && v.Nodes == n && v.Heard == n {
			return nil
		}
		if time.Now().After(end) {
			return errors.Join(fmt.Errorf("a gateway hears only %d of %d", v.Heard, n), err)
		}
	}
}
