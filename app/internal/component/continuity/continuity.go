// Package continuity reports the counts that were not carried over: those that a start has lost, and those that an edit has left behind.
package continuity

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/alerts"
	"weir/app/internal/component"
	"weir/app/internal/component/countcopy"
	"weir/config"
	"weir/control"
	"weir/fleet"
	"weir/gateway/policy"
	"weir/gateway/quota"
	"weir/internal/backoff"
	"weir/internal/customer/stored"
	"weir/internal/mono"
	"weir/internal/rpc"
	"weir/internal/statefile"
)

const (
	fileName  = "counted-policies.json"
	shownFor  = time.Hour
	saveEvery = time.Second
	timeout   = time.Second // for the peers, and for the disk
)

// peerReply is a gateway's reply to startedMethod.
type peerReply struct {
	Started bool `json:"started"`
}

var startedMethod = rpc.Method[rpc.None, peerReply]{Topic: "counts.outlines", Request: rpc.Empty(), Response: rpc.JSON[peerReply]()}

// resetsMethod is separate from startedMethod, because its reply can be large, and a slow one must not look like lost counts.
var resetsMethod = rpc.JSONMethod[rpc.None, resets]("counts.resets")

// Sources are where a gateway learns of its fleet's past.
type Sources struct {
	Conf      func() *config.Config // It returns the active configuration.
	Policies  *policy.Registry
	Fleet     *fleet.Fleet
	Store     *control.Store
	Copy      func() countcopy.Found
	HadCounts bool // the disk had a quota.db
}

// Check is the component.
type Check struct {
	component.Base
	process component.Process
	from    Sources
	loss    atomic.Pointer[string] // It says which counts the start has lost. It is nil before Start.

	following sync.Mutex     // It guards conf and resets after Start.
	conf      *config.Config // This configuration has the outline in resets.
	resets    resets

	saving  sync.Mutex
	saved   *config.Config // The file has this configuration's outline.
	content []byte         // This is what the file holds.
}

// evidence is what a start knows about earlier counts.
type evidence struct {
	disk, peer bool // they have supplied the counts
	copy       countcopy.Found
	empty      bool // the gateway has no counts
	ranBefore  bool
	knownDisk  bool // An earlier run has listed its policies there.
	stranger   bool // Some gateway answers, but has another cluster key or name.
}

// loss says which counts are lost, or returns "".
func (e evidence) loss() string {
	switch {
	case e.disk, e.peer, e.copy.Stopped, e.copy.Unread:
		return ""
	case !e.copy.SavedAt.IsZero():
		return fmt.Sprintf("the usage counters were restored from PostgreSQL as of %s, and later usage is missing; run weir usage to see how much is missing",
			e.copy.SavedAt.UTC().Format("2006-01-02 15:04:05 MST"))
	case e.empty && e.copy.OtherNode != "":
		return fmt.Sprintf("quotas start from zero because PostgreSQL has no usage counters for this gateway's name. "+
			"This is expected for a new gateway; if this gateway replaces %s, restart it with node.name set to %[1]s", e.copy.OtherNode)
	case e.empty && e.stranger:
		return "quotas start from zero because the other gateways have a different cluster.key or cluster.name; " +
			"to keep their usage counters, restore those settings, and add a new key to cluster.keys before you remove the old one"
	case e.empty && e.ranBefore:
		return "the usage counters were lost, so quotas start from zero: no copy was found in quota.db, on another gateway or in PostgreSQL; " +
			"to recover the counters, restart with a backup of node.data_dir"
	}
	return ""
}

// refilledBuckets names the slow buckets among the policies if nothing has carried them over, or returns "".
func (e evidence) refilledBuckets(policies []quota.Outline) string {
	if e.disk || e.peer || e.knownDisk || !e.ranBefore && e.copy.SavedAt.IsZero() {
		return ""
	}
	var names []string
	for _, o := range policies {
		if o.Scope != "" && o.Scope != "strict" { // Only a bucket has such a scope in its outline.
			names = append(names, o.Name)
		}
	}
	if names == nil {
		return ""
	}
	return "the buckets of " + strings.Join(names, ", ") + " were refilled because their state was not found on disk or on another " +
		"gateway; to persist a limit in PostgreSQL, set the policy's `algorithm` to `quota`"
}

// New returns the component.
func New(p component.Process, from Sources) *Check {
	c := &Check{process: p, from: from, content: []byte(`{"policies":null}`)} // An empty outline needs no file.
	rpc.Serve(from.Fleet, startedMethod, func(context.Context, rpc.None) (peerReply, error) {
		return peerReply{Started: c.hasStarted()}, nil
	})
	rpc.Serve(from.Fleet, resetsMethod, func(context.Context, rpc.None) (resets, error) {
		if !c.hasStarted() {
			return resets{}, errors.New("the gateway is still starting")
		}
		_, state := c.current()
		if len(p.Conf.Cluster.ClusterKeys()) == 0 { // Any program on the machine can join, and could check guessed API keys.
			return state.withoutKeys(), nil
		}
		return state, nil
	})
	return c
}

func isOwnQuota(o quota.Outline) bool { return o.Algorithm == "quota" && o.Scope != "strict" }

func (c *Check) hasStarted() bool { return c.loss.Load() != nil }

func (c *Check) describe(conf *config.Config) version {
	return version{conf: conf, outline: outline{Policies: c.from.Policies.Outlines(), KeyOwners: conf.KeyOwners()}}
}

// current returns the active configuration, and the counts that it has reset. Call it after Start.
func (c *Check) current() (*config.Config, resets) {
	c.following.Lock()
	defer c.following.Unlock()
	if conf := c.from.Conf(); conf != c.conf {
		c.conf = conf
		c.resets = c.resets.after(c.describe(conf), time.Now())
	}
	return c.conf, c.resets
}

// Start compares the active policies and customers with those of the disk, or else of the peers, or else of the copy.
func (c *Check) Start(ctx context.Context) error {
	first := c.describe(c.from.Conf())
	saved := c.load()
	e := evidence{disk: c.from.HadCounts, copy: c.from.Copy(), empty: c.from.Policies.Counts.Status().Empty}
	e.knownDisk = saved.Policies != nil
	e.ranBefore = slices.ContainsFunc(saved.Policies, isOwnQuota) || c.hasSharedCustomers()
	e.stranger = c.from.Fleet.HasForeignPeers()
	if !e.disk && len(first.Policies) > 0 {
		e.peer = c.hasPeerWithCounts(ctx, e.empty)
	}
	earlier := []resets{saved}
	if !e.disk && (len(first.Policies) > 0 || len(first.KeyOwners) > 0) {
		earlier = append(earlier, c.resetsOfPeers(ctx)...)
	}
	if len(earlier) == 1 && !e.knownDisk {
		earlier[0].Policies = e.copy.Policies
	}
	c.conf = first.conf
	for _, state := range earlier {
		if len(c.resets.Edits) == 0 {
			c.resets = state.after(first, time.Now())
		}
	}
	for _, warning := range c.resets.shown(time.Now()) {
		c.process.Log.Warn("the configuration has changed since the last run", "warning", warning)
	}
	var loss string
	if slices.ContainsFunc(first.Policies, isOwnQuota) {
		loss = e.loss()
	}
	loss = cmp.Or(loss, e.refilledBuckets(first.Policies))
	if loss != "" {
		c.process.Log.Warn("some usage counters are missing", "warning", loss)
	}
	c.loss.Store(&loss)
	return nil
}

// hasPeerWithCounts reports whether another gateway has supplied the counts. isEmpty says that this gateway has none.
func (c *Check) hasPeerWithCounts(ctx context.Context, isEmpty bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return slices.ContainsFunc(rpc.CallAll(ctx, c.from.Fleet, startedMethod, rpc.None{}), func(reply rpc.Reply[peerReply]) bool {
		return reply.Value.Started || fleet.IsOlder(reply.Err) || reply.Err != nil && !isEmpty
	})
}

func (c *Check) resetsOfPeers(ctx context.Context) (all []resets) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, c.from.Fleet, resetsMethod, rpc.None{}) {
		if reply.Err == nil {
			all = append(all, reply.Value)
		}
	}
	return all
}

// hasSharedCustomers reports whether a control store that outlives this gateway's disk has customers.
func (c *Check) hasSharedCustomers() bool {
	if backend := c.process.Conf.Control.Backend(); backend != "postgres" && backend != "etcd" {
		return false
	}
	for range c.from.Store.State().Entries(stored.CustomerPrefix) {
		return true
	}
	return false
}

// Warnings names the policies and customers whose counts an edit has left behind, for an hour or until that is fixed.
func (c *Check) Warnings() []string {
	if !c.hasStarted() {
		return nil
	}
	_, state := c.current()
	return state.shown(time.Now())
}

// Conditions reports a loss of counts for an hour.
func (c *Check) Conditions() []alerts.Condition {
	loss := c.loss.Load()
	if loss == nil || *loss == "" || mono.Now().Sub(0) > shownFor {
		return nil
	}
	return []alerts.Condition{{Kind: "counts_lost", Severity: alerts.Warning, Labels: alerts.Labels{"store": "disk"}, Summary: *loss}}
}

// load returns the state of the last run. The file serves only for warnings, so its errors are ignored.
func (c *Check) load() (last resets) {
	dir := c.process.Conf.Node.DataDir
	var content []byte
	read := func() { content, _ = os.ReadFile(filepath.Join(dir, fileName)) }
	if dir == "" || !component.Within(timeout, read) || json.Unmarshal(content, &last) != nil {
		return resets{}
	}
	c.content = content
	return last
}

// save writes the active outline if it has changed. A failure is retried; the files of the counts report a bad disk.
func (c *Check) save() {
	if !c.hasStarted() {
		return
	}
	conf, state := c.current()
	dir := c.process.Conf.Node.DataDir
	if dir == "" || !c.saving.TryLock() {
		return
	}
	component.Within(component.DiskGrace, func() {
		defer c.saving.Unlock()
		if conf == c.saved {
			return
		}
		content, _ := json.Marshal(state) // strings, numbers and times always marshal
		if bytes.Equal(content, c.content) || statefile.Replace(filepath.Join(dir, fileName), content) == nil {
			c.saved = conf
			c.content = content
		}
	})
}

// Run keeps the file up to date.
func (c *Check) Run(ctx context.Context) {
	c.save()
	for backoff.Sleep(ctx, saveEvery) {
		c.save()
	}
}

// Shutdown saves the last change.
func (c *Check) Shutdown() []component.Step {
	return []component.Step{{In: component.Save, Through: component.Leave, Do: func(component.Deadline) error {
		c.save()
		return nil
	}}}
}
