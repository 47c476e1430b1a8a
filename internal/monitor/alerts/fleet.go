package alerts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"time"
)

const (
	askTimeout = time.Second
	lease      = 6 * time.Second // without a word from a better sender, before a gateway takes over
)

// report is both request and reply between gateways.
type report struct {
	Name      string        `json:"name"`
	Started   time.Time     `json:"started"`
	Uptime    time.Duration `json:"uptime"`
	Receivers []Delivery    `json:"receivers"`

	Digest     uint32          `json:"digest"`           // of the ledger
	Ledger     json.RawMessage `json:"ledger,omitempty"` // only if the copies differ
	Conditions []Condition     `json:"conditions,omitempty"`
	Silences   []Silence       `json:"silences,omitempty"` // gateways need not share a control store
}

// outranks prefers the gateway with the most receivers, then the oldest. A gateway that keeps crashing therefore never takes over.
func (r report) outranks(other report) bool {
	return cmp.Or(len(other.Receivers)-len(r.Receivers), r.Started.Compare(other.Started), cmp.Compare(r.Name, other.Name)) < 0
}

func (n *Notifier) reportLocked() report {
	text := n.ledger.encode()
	return report{n.options.Name, n.started.UTC(), time.Since(n.started), n.deliveriesLocked(), crc32.ChecksumIEEE(text), text, n.conditions, n.silences}
}

// hearLocked takes in another gateway's report.
func (n *Notifier) hearLocked(body []byte) (r report, err error) {
	if err = json.Unmarshal(body, &r); err == nil && r.Ledger != nil {
		err = n.ledger.merge(r.Ledger)
	}
	if err == nil && r.outranks(report{Name: n.options.Name, Started: n.started, Receivers: n.deliveriesLocked()}) {
		n.sender, n.heard, n.led, n.missed = r, time.Now(), time.Time{}, nil
	}
	return r, err
}

// Answer replies to another gateway's Options.AskAll.
func (n *Notifier) Answer(_ context.Context, body []byte) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.started.IsZero() || n.closing {
		return nil, errors.New("the gateway is starting or stopping")
	}
	theirs, err := n.hearLocked(body)
	if err != nil {
		return nil, err
	}
	ours := n.reportLocked()
	if ours.Digest == theirs.Digest {
		ours.Ledger = nil
	}
	return json.Marshal(ours)
}

// exchange returns the reports of all gateways that answer, this one first. With push, they get the ledger.
func (n *Notifier) exchange(push bool) []report {
	n.mu.Lock()
	request := n.reportLocked()
	n.mu.Unlock()
	reports := []report{request}
	if n.options.AskAll == nil {
		return reports
	}
	if request.Conditions, request.Silences = nil, nil; !push {
		request.Ledger = nil
	}
	body, _ := json.Marshal(request) // strings, numbers and times
	ctx, cancel := context.WithTimeout(n.ctx, askTimeout)
	defer cancel()
	replies := n.options.AskAll(ctx, body)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, reply := range replies {
		if r, err := n.hearLocked(reply); err == nil {
			reports = append(reports, r)
		}
	}
	return reports
}

// sendingLocked reports whether this gateway is the sender. After a pause of the process, it has to ask the others first.
func (n *Notifier) sendingLocked() bool { return time.Since(n.led) < lease }
