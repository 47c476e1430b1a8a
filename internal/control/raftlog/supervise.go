package raftlog

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/internal/base/backoff"
)

const (
	tick      = 200 * time.Millisecond
	diskRetry = 3 * time.Second
)

// supervise starts and stops this gateway's node, and lets a leader change the members.
func (l *Log) supervise() {
	for len(l.options.Network.Running()) == 0 {
		if !backoff.Sleep(l.life, 10*time.Millisecond) {
			return
		}
	}
	var said announcer
	var refreshed time.Time
	for l.life.Err() == nil {
		heard := l.heard.next()
		l.watch(l.relevant(l.survey()))
		l.tendDisk(l.survey())
		s := l.survey()
		switch n, involved := l.node.Load(), slices.Contains(s.involved(), s.self); {
		case n == nil && l.disk != nil && involved:
			l.enter(s)
		case n != nil && s.leader == s.self:
			l.changeMembers(n, s)
		case n != nil && !involved && s.joined(s.self) && s.peers[s.leader].Committed && s.peers[s.leader].Term == s.term:
			l.retire(n)
		}
		said.announce(l.options.Log, s)
		if s.leader == "" && time.Since(refreshed) >= tick {
			refreshed = time.Now()
			l.refresh.fire()
		}
		backoff.SleepOrWake(l.life, tick, heard)
	}
}

// relevant returns the gateways to poll. Until a log is found, any running gateway may have it.
func (l *Log) relevant(s *survey) []string {
	if s.group == "" {
		return union(s.members, l.options.Network.Running())
	}
	return union(s.involved(), []string{s.source})
}

// enter founds or joins a group, once the rules in the package comment allow it.
func (l *Log) enter(s *survey) {
	var err error
	switch {
	case s.group == "" && s.members[0] == s.self && s.obstacle() == "":
		l.options.Log.Info("no gateway has a Raft log, so this member is creating one", "members", s.members)
		err = l.disk.begin(l.options, identity{Name: s.self, Group: rand.Text(), Term: 1}, s.members)
	case s.leader != "" && s.peers[s.leader].Term == s.term && !s.pending(),
		s.leader == "" && len(s.voters) > 0 && slices.Equal(filter(s.voters, s.usable), s.voters):
		err = l.disk.begin(l.options, identity{s.self, s.group, s.term, s.peers[s.source].Last}, nil)
	default:
		return
	}
	if err == nil {
		err = l.start()
	}
	l.setDiskErr(err)
}

// retire deletes a removed member's log, which would only grow stale.
func (l *Log) retire(n *node) {
	l.options.Log.Info("this gateway is no longer a member of the control store, but still receives the store's changes")
	l.node.Store(nil)
	n.close()
	path := filepath.Join(l.options.Dir, logFile)
	eraseErr := l.disk.erase()
	removeErr := os.Remove(path)
	closeErr := l.closeDisk()
	if removeErr != nil { // Windows keeps a file that is mapped into memory
		removeErr = os.Remove(path)
	}
	l.setDiskErr(errors.Join(eraseErr, removeErr, closeErr))
}

// tendDisk opens the directory if it is needed or has a log. After a failure it closes it, and tries again later.
func (l *Log) tendDisk(s *survey) {
	if l.disk != nil {
		l.setDiskErr(l.disk.err())
		return
	}
	if time.Now().Before(l.retryAt) {
		return
	}
	o := l.options
	if _, err := os.Stat(filepath.Join(o.Dir, logFile)); (err != nil || o.Dir == "") && !slices.Contains(s.involved(), s.self) {
		l.setDiskErr(nil)
		return
	}
	var err error
	l.disk, err = openDisk(o.Dir, o.Name)
	if err == nil {
		err = l.checkRoom()
	}
	if err == nil && l.disk.state.Group != "" {
		err = l.start()
	}
	l.setDiskErr(err)
}

// checkRoom repeats the size of a failed write. A full disk opens and serves reads, so the member would seem healthy.
func (l *Log) checkRoom() error {
	if l.refused == 0 {
		return nil
	}
	if err := l.disk.file.CheckWrite(int(l.refused)); err != nil {
		return fmt.Errorf("writing to %s: %w", l.options.Dir, err)
	}
	l.refused = 0
	return nil
}

func (l *Log) start() error {
	n, err := startNode(l.options, l.disk)
	if err != nil {
		return err
	}
	l.node.Store(n)
	return l.disk.err()
}

// setDiskErr records the directory's health. An error stops the node.
func (l *Log) setDiskErr(err error) {
	l.mu.Lock()
	l.opened, l.diskErr = true, err
	l.mu.Unlock()
	if err == nil {
		return
	}
	if time.Since(l.retryAt) > time.Minute { // a full disk fails again after each reopening
		l.options.Log.Error("the raft directory is unusable: this gateway serves requests and receives changes, but does not vote", "error", err)
	}
	l.retryAt = time.Now().Add(diskRetry)
	if l.disk != nil {
		l.refused = max(l.refused, l.disk.refused.Load())
	}
	_ = l.closeDisk() // err says more
}

func (l *Log) closeDisk() (err error) {
	if n := l.node.Swap(nil); n != nil {
		n.close()
	}
	if l.disk != nil {
		err, l.disk = l.disk.file.Close(), nil
	}
	return err
}
