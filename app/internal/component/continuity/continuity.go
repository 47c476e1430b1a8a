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

// peerReply is a gateway's reply to outlinesMethod.
type peerReply struct {
	Started  bool            `json:"started"`
	Policies []quota.Outline `json:"policies"`
}

var outlinesMethod = rpc.Method[rpc.None, peerReply]{Topic: "counts.outlines", Request: rpc.Empty(), Response: rpc.JSON[peerReply]()}

// ownersMethod returns [config.Config.KeyOwners]. It has its own timeout, because its reply can be large.
var ownersMethod = rpc.JSONMethod[rpc.None, map[string]string]("counts.key-owners")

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

	following sync.Mutex // It guards resets after Start.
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
	rpc.Serve(from.Fleet, outlinesMethod, func(context.Context, rpc.None) (peerReply, error) {
		return peerReply{Started: c.hasStarted(), Policies: from.Policies.Outlines()}, nil
	})
	if len(p.Conf.Cluster.ClusterKeys()) > 0 { // Otherwise any program on the machine could join, and check guessed API keys.
		rpc.Serve(from.Fleet, ownersMethod, func(context.Context, rpc.None) (map[string]string, error) {
			return from.Conf().KeyOwners(), nil
		})
	}
	return c
}

func isOwnQuota(o quota.Outline) bool { return o.Algorithm == "quota" && o.Scope != "strict" }

func (c *Check) hasStarted() bool { return c.loss.Load() != nil }

func (c *Check) describe(conf *config.Config) version {
	return version{conf: conf, outline: outline{Policies: c.from.Policies.Outlines(), KeyOwners: conf.KeyOwners()}}
}

// current returns the active configuration, and the warnings about the counts that it has reset. Call it after Start.
func (c *Check) current() (active version, warnings []string) {
	c.following.Lock()
	defer c.following.Unlock()
	now := mono.Now()
	if conf := c.from.Conf(); conf != c.resets.last.conf {
		c.resets.follow(c.describe(conf), now)
	}
	return c.resets.last, c.resets.shown(now)
}

// Start compares the active policies and customers with those of the disk, or else of the peers, or else of the copy.
func (c *Check) Start(ctx context.Context) error {
	first := c.describe(c.from.Conf())
	before := c.load()
	e := evidence{disk: c.from.HadCounts, copy: c.from.Copy(), empty: c.from.Policies.Counts.Status().Empty}
	e.knownDisk = before.Policies != nil
	e.ranBefore = slices.ContainsFunc(before.Policies, isOwnQuota) || c.hasSharedCustomers()
	if !e.disk && len(first.Policies) > 0 {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		for _, reply := range rpc.CallAll(ctx, c.from.Fleet, outlinesMethod, rpc.None{}) {
			isOlder := errors.Is(reply.Err, rpc.ErrNoHandler) || errors.Is(reply.Err, fleet.ErrOld)
			e.peer = e.peer || reply.Value.Started || isOlder || reply.Err != nil && !e.empty
			if reply.Value.Started && len(quota.Anew(before.Policies, first.Policies)) == 0 {
				before.Policies = reply.Value.Policies
			}
		}
	}
	if before.Policies == nil {
		before.Policies = e.copy.Policies
	}
	if before.KeyOwners == nil && len(first.KeyOwners) > 0 {
		before.KeyOwners = c.formerOwners(ctx, first.conf)
	}
	c.resets.last.outline = before
	c.resets.follow(first, mono.Now())
	for _, warning := range c.resets.shown(mono.Now()) {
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

// formerOwners returns the owners of API keys on another gateway, if conf has renamed some of them.
func (c *Check) formerOwners(ctx context.Context, conf *config.Config) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, reply := range rpc.CallAll(ctx, c.from.Fleet, ownersMethod, rpc.None{}) {
		if len(conf.RenamedCustomers(reply.Value)) > 0 {
			return reply.Value
		}
	}
	return nil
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
	_, warnings := c.current()
	return warnings
}

// Conditions reports a loss of counts for an hour.
func (c *Check) Conditions() []alerts.Condition {
	loss := c.loss.Load()
	if loss == nil || *loss == "" || mono.Now().Sub(0) > shownFor {
		return nil
	}
	return []alerts.Condition{{Kind: "counts_lost", Severity: alerts.Warning, Labels: alerts.Labels{"store": "disk"}, Summary: *loss}}
}

// load returns the outline of the last run. The file serves only for warnings, so its errors are ignored.
func (c *Check) load() (last outline) {
	dir := c.process.Conf.Node.DataDir
	var content []byte
	read := func() { content, _ = os.ReadFile(filepath.Join(dir, fileName)) }
	if dir == "" || !component.Within(timeout, read) || json.Unmarshal(content, &last) != nil {
		return outline{}
	}
	c.content = content
	return last
}

// save writes the active outline if it has changed. A failure is retried; the files of the counts report a bad disk.
func (c *Check) save() {
	if !c.hasStarted() {
		return
	}
	active, _ := c.current()
	dir := c.process.Conf.Node.DataDir
	if dir == "" || !c.saving.TryLock() {
		return
	}
	component.Within(component.DiskGrace, func() {
		defer c.saving.Unlock()
		if active.conf == c.saved {
			return
		}
		content, _ := json.Marshal(active.outline) // strings and numbers always marshal
		if bytes.Equal(content, c.content) || statefile.Replace(filepath.Join(dir, fileName), content) == nil {
			c.saved = active.conf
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
