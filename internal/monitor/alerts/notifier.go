package alerts

import (
	"context"
	"hash/crc32"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const tick = time.Second

// Options configures a Notifier.
type Options struct {
	Name       string             // of this gateway
	Path       string             // of the ledger; empty keeps it in memory
	Conditions func() []Condition // polled every second and after a reload, by one goroutine at a time
	Silences   func() []Silence
	// AskAll calls Answer at the other gateways, and returns the replies that arrive. It is nil for a gateway that runs alone.
	AskAll func(ctx context.Context, body []byte) [][]byte
	Log    *slog.Logger
}

// Notifier is one gateway's part in alerting. It is safe for concurrent use.
type Notifier struct {
	options Options
	ctx     context.Context // ends when Close gives up waiting
	cancel  func()
	running context.Context // ends when Close begins
	stop    func()
	settled chan struct{} // a delivery has changed the ledger
	tasks   sync.WaitGroup

	polling      sync.Mutex  // for calls of Conditions; before mu in the lock order
	reconfigured atomic.Bool // a call of Use since the last call of Holding

	disk    sync.Mutex
	saved   []byte
	unsaved bool

	mu            sync.Mutex
	ledger        ledger
	workers       []*worker
	resolveAfter  time.Duration
	conditions    []Condition
	holding       []Held
	silences      []Silence
	fleetSilences []Silence            // as the sender last gathered them
	streaks       map[string]streak    // by condition
	missed        map[string]time.Time // by alert: since when the sender has not seen its condition
	sender        report               // the last one that outranked this gateway
	heard         time.Time            // when that came
	led           time.Time            // when this gateway last acted as the sender
	started       time.Time
	unshared      bool // the ledger has new alerts that the other gateways may lack
	closing       bool
}

// New returns a notifier that does nothing before Start.
func New(o Options) *Notifier {
	n := &Notifier{options: o, settled: make(chan struct{}, 1), streaks: map[string]streak{},
		ledger: ledger{Version: 1, Entries: map[string]*entry{}}}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.running, n.stop = context.WithCancel(n.ctx)
	n.saved = n.ledger.encode()
	return n
}

// Start watches and sends in the background, until Close.
func (n *Notifier) Start() {
	n.tasks.Go(func() {
		n.onDisk(n.load)
		n.mu.Lock()
		if n.started = time.Now(); n.options.AskAll != nil {
			n.heard = n.started // the fleet may have a sender already
		}
		n.mu.Unlock()
		n.exchange(false) // A fast rollout may replace every gateway before one of them becomes the sender and shares the ledger.
		for ticks := time.Tick(tick); ; {
			select {
			case <-n.running.Done():
				return
			case <-ticks:
				n.round()
			case <-n.settled:
				n.publish()
			}
		}
	})
}

func (n *Notifier) round() {
	now := n.poll()
	n.mu.Lock()
	following := now.Sub(n.heard) < lease
	n.mu.Unlock()
	if following {
		n.onDisk(n.save)
		return
	}

	reports := n.exchange(false)
	n.mu.Lock()
	if n.closing || now.Sub(n.heard) < lease || time.Since(now) >= lease { // outranked, or paused meanwhile
		n.mu.Unlock()
		return
	}
	n.led = now
	changed := n.decideLocked(reports, now)
	n.unshared = len(changed) > 0
	digest := crc32.ChecksumIEEE(n.ledger.encode())
	n.mu.Unlock()
	for _, a := range changed {
		n.options.Log.Info("alert", "state", a.State, "kind", a.Kind, "id", a.ID, "summary", a.Summary)
	}

	// Share new alerts before sending them, so that a successor uses the same IDs.
	n.onDisk(n.save)
	if slices.ContainsFunc(reports, func(r report) bool { return r.Digest != digest }) {
		n.exchange(true)
	}
	n.startDeliveries()
}

func (n *Notifier) publish() {
	n.onDisk(n.save)
	n.exchange(true)
}

// Close waits up to grace for the messages in flight, then saves and shares the ledger. Firing alerts stay as they are.
func (n *Notifier) Close(grace time.Duration) {
	n.mu.Lock()
	again := n.closing
	n.closing = true
	n.mu.Unlock()
	if again {
		return
	}
	n.stop()
	defer n.cancel()
	defer time.AfterFunc(grace, n.cancel).Stop()
	n.tasks.Wait()
	if n.onDisk(n.save); len(n.settled) > 0 {
		n.exchange(true)
	}
}

// View is the response to GET /api/v1/alerts.
type View struct {
	Alerts    []Alert    `json:"alerts" doc:"The alerts that are firing, oldest first."`
	Resolved  []Alert    `json:"resolved" doc:"Recently resolved alerts, oldest first."`
	Silences  []Silence  `json:"silences" doc:"The active silences."`
	Sender    string     `json:"sender" doc:"The gateway that sends notifications for the fleet. Empty until one is chosen."`
	Receivers []Delivery `json:"receivers" doc:"The delivery status of each receiver, as reported by the sending gateway."`
}

// View returns the fleet's alerts, without using the network.
func (n *Notifier) View() View {
	v := View{Alerts: []Alert{}, Resolved: []Alert{}, Silences: append([]Silence{}, n.options.Silences()...)}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.ledger.in(Firing) {
		v.Alerts = append(v.Alerts, e.Alert)
	}
	for _, e := range n.ledger.in(Resolved) {
		v.Resolved = append(v.Resolved, e.Alert)
	}
	if v.Receivers = n.deliveriesLocked(); n.sendingLocked() || n.options.AskAll == nil {
		v.Sender = n.options.Name
	} else if n.sender.Name != "" {
		v.Sender, v.Receivers = n.sender.Name, n.sender.Receivers
	}
	return v
}
