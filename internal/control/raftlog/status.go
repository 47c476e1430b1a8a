package raftlog

import (
	"cmp"
	"log/slog"
	"slices"
	"time"
)

// Status is the Raft group as this gateway sees it.
type Status struct {
	Leader  string // empty if there is none
	Term    uint64
	Members []Member
	Waiting string // why there is no leader, or why a change of members is pending
	Err     error  // why this gateway's directory is unusable
}

// Member is a gateway that votes, or is configured to.
type Member struct {
	Name      string
	Role      string // leader, voter, joining or leaving
	Reachable bool
	Problem   string // why it cannot vote now
}

// Status returns what the last polls found. It does not use the network.
func (l *Log) Status() Status {
	s := l.survey()
	status := Status{Leader: s.leader, Term: s.term, Waiting: s.waiting()}
	if s.leader == "" {
		status.Waiting = cmp.Or(status.Waiting, "the members are electing a leader")
	}
	for _, name := range s.involved() {
		m := Member{Name: name, Role: "voter", Reachable: s.peers[name].err == nil, Problem: s.problem(name)}
		switch {
		case name == s.leader:
			m.Role = "leader"
		case !slices.Contains(s.voters, name):
			m.Role = "joining"
		case !slices.Contains(s.members, name):
			m.Role = "leaving"
		}
		status.Members = append(status.Members, m)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	status.Err = l.diskErr
	return status
}

func (s *survey) waiting() string {
	if why := s.obstacle(); why != "" || s.leader == "" {
		return why
	}
	return s.holdup()
}

// announcer logs changes of leader and voters, and each reason for waiting that lasts.
type announcer struct {
	leader          string
	voters          []string
	waiting, logged string
	since           time.Time
}

func (a *announcer) announce(log *slog.Logger, s *survey) {
	if s.leader != "" && (s.leader != a.leader || !slices.Equal(s.voters, a.voters)) {
		a.leader, a.voters = s.leader, s.voters
		log.Info("the control store has a leader", "leader", s.leader, "voters", s.voters)
	}
	if why := s.waiting(); why != a.waiting {
		a.waiting, a.since = why, time.Now()
	} else if why != a.logged && time.Since(a.since) > a.quietFor(s) {
		if a.logged = why; why != "" {
			log.Info("the control store is waiting for members", "reason", why)
		}
	}
}

// quietFor returns how long a reason for waiting must last. The cluster has already said that a fleet's first gateway is waiting.
func (a *announcer) quietFor(s *survey) time.Duration {
	reachable := 0
	for _, name := range s.members {
		if s.peers[name].err == nil {
			reachable++
		}
	}
	if a.leader == "" && reachable <= 1 {
		return time.Minute
	}
	return 3 * time.Second
}
