package report

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"weir/internal/files/statefile"
	"weir/internal/usage"
)

const (
	ownBooks    = "own"
	rosterFile  = "usage-gateways.json"
	rosterEvery = 5 * time.Minute          // how often gateways compare and save their rosters
	rosterKeep  = 2 * 366 * 24 * time.Hour // after a gateway was last seen
)

// roster remembers the gateways that have served, long after the cluster forgets them.
type roster struct {
	Version  int                `json:"version"`
	Name     string             `json:"name"`             // of the gateway that wrote it
	Created  time.Time          `json:"created"`          // the gateway's own books have nothing older
	Shared   bool               `json:"shared"`           // its books are in a database
	Moved    time.Time          `json:"moved,omitzero"`   // when it last went on without its earlier books
	Books    string             `json:"books,omitempty"`  // the database's ID, or ownBooks
	Probe    usage.Payer        `json:"probe,omitempty"`  // see Schema.Probe
	Renamed  time.Time          `json:"renamed,omitzero"` // when its payers last got other names
	Proven   time.Time          `json:"proven,omitzero"`  // when a Proof took over; Moved, Probe and Renamed no longer change
	Gateways map[string]service `json:"gateways"`
}

// LastName returns the name of the gateway that last used a data directory, or "" if the directory does not tell.
func LastName(dir string) string {
	var r roster
	text, err := os.ReadFile(filepath.Join(dir, rosterFile))
	if err != nil || json.Unmarshal(text, &r) != nil {
		return ""
	}
	return r.Name
}

// service is when a gateway served. First and Last are observed by any gateway. The other times are from its own clock.
type service struct {
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
	Created   time.Time `json:"created,omitzero"`   // of its first roster
	Started   time.Time `json:"started,omitzero"`   // its latest start
	Delivered time.Time `json:"delivered,omitzero"` // shared books have everything before this
	Retired   time.Time `json:"retired,omitzero"`   // it stopped, and others can read all its usage
	Proven    time.Time `json:"proven,omitzero"`    // a Proof knows its runs from this time on

	Dropped map[int64]time.Time `json:"dropped,omitempty"` // the ends of spans with lost records, by their start in Unix seconds
}

func (s service) retired() bool { return s.Retired.After(s.Started) }

func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// note adds to what is known about a gateway. The order of notes does not matter.
func (r *roster) note(name string, n service) {
	s, dropped := r.Gateways[name], map[int64]time.Time{}
	maps.Copy(dropped, s.Dropped) // copies of the roster share the old map
	for from, to := range n.Dropped {
		dropped[from] = later(dropped[from], to)
	}
	r.Gateways[name] = service{
		First:     earlier(s.First, n.First),
		Last:      later(s.Last, n.Last),
		Created:   earlier(s.Created, n.Created),
		Started:   later(s.Started, n.Started),
		Delivered: later(s.Delivered, n.Delivered),
		Retired:   later(s.Retired, n.Retired),
		Proven:    earlier(s.Proven, n.Proven),
		Dropped:   dropped,
	}
}

// noteBooks records which books the gateway uses, or that it has none. Only its own books move along to a database.
func (r *roster) noteBooks(id string, now time.Time) {
	replaced := r.Books != "" && r.Books != id && (r.Books != ownBooks || id == "")
	if replaced && r.Proven.IsZero() {
		r.Moved = now
	}
	r.Books = id
}

// notePayers records how the gateway names payers.
func (r *roster) notePayers(probe usage.Payer, now time.Time) {
	if !r.Proven.IsZero() {
		return
	}
	if r.Probe != "" && r.Probe != probe {
		r.Renamed = now
	}
	r.Probe = probe
}

// renamedAt returns the time before which payers had other names than under probe, as far as no Proof knows them.
func (r *roster) renamedAt(probe usage.Payer) time.Time {
	if !r.Proven.IsZero() && r.Probe != "" && !r.Probe.Includes(probe) {
		return r.Proven
	}
	return r.Renamed
}

// readRoster reads the roster in dir. It has no Gateways if there is none.
func readRoster(dir string) (r roster, err error) {
	path := filepath.Join(dir, rosterFile)
	err = statefile.Load(path, func(text []byte) error {
		if json.Unmarshal(text, &r) != nil || r.Version != 1 {
			return fmt.Errorf("%s is damaged or was written by a newer version of weir: restore or remove it, and restart the gateway", path)
		}
		return nil
	})
	if r.Gateways == nil && r.Name != "" {
		r.Gateways = map[string]service{}
	}
	return r, err
}

// loadRoster reads the roster in dir, and notes that the gateway starts. After an error it returns a new one.
func loadRoster(dir, name string, shared bool, now time.Time) (r roster, err error) {
	if dir != "" {
		r, err = readRoster(dir)
	}
	if err != nil || r.Gateways == nil {
		r = roster{Version: 1, Name: name, Created: now, Shared: shared, Gateways: map[string]service{}}
	}
	if r.Name != name { // a new container often has a new host name, and inherits the books
		r.note(r.Name, service{Retired: now})
	}
	if r.Shared && !shared && r.Proven.IsZero() { // in the other direction the books move along
		r.Moved = now
	}
	r.Name, r.Shared = name, shared
	r.note(name, service{First: r.Created, Last: r.Created, Created: r.Created, Started: now})
	return r, err
}

// save replaces the file atomically.
func (r *roster) save(dir string) error {
	path := filepath.Join(dir, rosterFile)
	if _, err := os.Stat(dir); err != nil && len(r.Gateways) == 1 {
		return nil // an idle gateway on its own needs no directory
	}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return statefile.Replace(path, data)
}
