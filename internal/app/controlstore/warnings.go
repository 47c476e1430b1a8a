package controlstore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/base/printable"
)

// Warnings returns this gateway's warnings about the store, except the failures that Self reports. It asks no server.
func (s *Store) Warnings() []string {
	self := s.Self()
	v := api.ControlView{Gateways: []api.ControlGateway{self}}
	if s.backend.raft != nil {
		s.addRaft(&v, self, true)
	}
	warnOfMisfits(&v, self)
	s.warnOfStore(&v, self.Error != "")
	return v.Warnings
}

// addWarnings adds the Raft members and all warnings to a view, and sorts its gateways.
func (s *Store) addWarnings(v *api.ControlView, self api.ControlGateway, isLocal bool) {
	if s.backend.raft != nil {
		s.addRaft(v, self, isLocal)
	}
	slices.SortFunc(v.Gateways, func(g, h api.ControlGateway) int { return cmp.Compare(g.Name, h.Name) })
	for _, g := range v.Gateways {
		warnOfFailures(v, g)
		warnOfMisfits(v, g)
	}
	s.warnOfStore(v, false)
}

// warn adds a warning of one line.
func warn(v *api.ControlView, format string, args ...any) {
	v.Warnings = append(v.Warnings, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
}

func warnOfFailures(v *api.ControlView, g api.ControlGateway) {
	if g.Separate {
		warn(v, "%s does not receive this gateway's changes: give all gateways the same `control` section", g.Name)
	}
	if g.Error != "" {
		warn(v, "%s: %s", g.Name, g.Error)
	}
	isFileTheStore := v.Backend == "file" && g.Error != ""
	if g.FileError != "" && !isFileTheStore {
		warn(v, "%s is not saving control.db: %s", g.Name, g.FileError)
	}
}

func warnOfMisfits(v *api.ControlView, g api.ControlGateway) {
	for _, m := range g.Misfits {
		outcome := "is not active"
		if m.InForce {
			outcome = "is still at an earlier version"
		}
		warn(v, "%s: %s %s: %s", g.Name, m.Key, outcome, m.Reason)
	}
	if more := g.MisfitCount - len(g.Misfits); more > 0 {
		warn(v, "%s: %s not active", g.Name, printable.Count(more, "more entry"))
	}
}

// warnOfStore adds the warnings about the store's content and tables. With omitsError, it leaves out what the store's error says.
func (s *Store) warnOfStore(v *api.ControlView, omitsError bool) {
	for _, w := range s.applier.DrainWarnings() {
		warn(v, "%s: %s", s.backend.node, w.Message)
	}
	if err := s.store.Missing(); err != nil {
		warn(v, "%v", err)
	}
	if home := s.home(); home != nil && (!omitsError || !home.IsBlocked()) {
		for _, w := range home.Warnings() {
			warn(v, "control.postgres: %s", w)
		}
	}
	if slices.ContainsFunc(v.Gateways, rewound) && s.store.Lost() == nil { // that error has its own advice
		warn(v, "run `weir control restore` to keep the gateways' state, or `weir control accept` to keep the store's")
	}
}
