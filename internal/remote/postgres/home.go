package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
)

// Place says which tables a gateway has used.
type Place struct {
	ID     string `json:"id"`               // names the data, and survives a dump and a restore
	Schema string `json:"schema,omitempty"` // empty if only the ID is known
	Former bool   `json:"-"`                // it was reached by another connection string, so it need not be in this database
}

// Home is the one schema that a store's statements see. All connections of the store share it.
//
// That is the first schema of search_path, unless this gateway or a peer has used tables in a later one.
type Home struct {
	// Known returns the places that this gateway knows from its disk. Set it before the first call; it may be nil.
	Known func() []Place
	// Peers returns the places that the fleet's other gateways use. Set it before the first call; it may be nil.
	Peers func(context.Context) []Place

	mu        sync.Mutex
	schema    string
	used      Place
	warnings  []string
	isBlocked bool
}

// Home returns the schema of db and of the connections made by [DB.Another].
func (db *DB) Home() *Home { return db.home }

// Used returns what was last passed to Use.
func (h *Home) Used() Place {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.used
}

// Use records that the store has its data in a place.
func (h *Home) Use(p Place) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.used = p
}

// Warnings returns what an operator should change about the database.
func (h *Home) Warnings() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.warnings
}

// Enter makes later statements see only the choice's schema, and publishes its warnings.
func (h *Home) Enter(c Choice) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.schema = c.Schema
	h.warnings = c.Warnings
	h.isBlocked = false
}

// Block publishes why the store cannot be used, until the next Enter. It returns err.
func (h *Home) Block(err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.warnings = []string{err.Error()}
	h.isBlocked = true
	return err
}

// IsBlocked reports whether the only warning is the error that the store's operations return.
func (h *Home) IsBlocked() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.isBlocked
}

// path returns the search_path for a transaction, or "" before the first Enter.
func (h *Home) path() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.schema == "" {
		return ""
	}
	return Quote(h.schema)
}

// Own returns the places that this gateway has used. What this process has seen replaces what the disk says.
func (h *Home) Own() []Place {
	if used := h.Used(); used != (Place{}) {
		return []Place{used}
	}
	if h.Known == nil {
		return nil
	}
	return h.Known()
}

// Others returns the places of the other gateways.
func (h *Home) Others(ctx context.Context) []Place {
	if h.Peers == nil {
		return nil
	}
	return h.Peers(ctx)
}

// Choice is a schema, with what is amiss about it.
type Choice struct {
	Schema   string
	Warnings []string
}

// Choose picks the schema for a store. held has the data's ID for each schema that holds such a store.
// It fails rather than use what may be another fleet's data.
func (h *Home) Choose(ctx context.Context, l *Layout, held map[string]string) (Choice, error) {
	if len(l.Usable) == 0 {
		return Choice{}, fmt.Errorf("search_path (%s) has no existing, accessible schema: create one, and grant USAGE on it to %s", l.Path, l.User)
	}
	first := l.Usable[0]
	missing := l.missingFirst()
	schema := l.find(h.Own(), held)
	hasLater := slices.ContainsFunc(l.Usable, func(s string) bool { return held[s] != "" && (s != first || missing != "") })
	if schema == "" && hasLater {
		schema = l.find(h.Others(ctx), held)
	}
	fix := fmt.Sprintf("the first schema in search_path, %s, does not exist or is not accessible to %s", missing, l.User)
	if schema == "" && missing != "" && held[first] != "" {
		return Choice{}, fmt.Errorf("%s: create the schema and grant USAGE and CREATE, or put %s first if its tables belong to this fleet", fix, first)
	}
	c := Choice{Schema: cmp.Or(schema, first)}
	warn := func(format string, args ...any) { c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...)) }
	switch {
	case !slices.Contains(l.Usable, c.Schema):
		return Choice{}, fmt.Errorf("the schema %s, which contained this gateway's tables, does not exist or is not accessible to %s: "+
			"restore it, or create it to start over", c.Schema, l.User)
	case missing != "":
		warn("%s, so this gateway uses the tables in %s: put that schema first, unless another fleet uses it", fix, c.Schema)
	case c.Schema != first:
		warn("this gateway keeps using its tables in the schema %s, although search_path begins with %s: put %[1]s first, "+
			"or remove it from search_path if those tables belong to another fleet", c.Schema, first)
	}
	return c, nil
}
