package pglog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/internal/control"
	"weir/internal/remote/postgres"
)

const (
	table    = "weir_control"
	readHead = `SELECT n, data FROM %s.weir_control WHERE fleet = $1::text ORDER BY n DESC LIMIT 1`

	lookEvery = time.Minute // keeps the warnings up to date
)

// Migrations returns a script that creates the table if it is missing.
// An empty schema is the first of search_path. The roles get the rights that a gateway needs.
func Migrations(inSchema string, roles []string) string {
	statements := []string{postgres.Quietly(lock), schema}
	for _, role := range roles {
		statements = append(statements, "GRANT SELECT, INSERT, DELETE ON weir_control TO "+postgres.Quote(role))
	}
	return postgres.Script(inSchema, statements...)
}

// Home says which schema the log uses, and what is amiss about it. A place's ID is a control.Position's Log.
func (l *Log) Home() *postgres.Home { return l.db.Home() }

var errRestoring = errors.New("waiting for a restore: the table weir_control has no primary key: finish the restore, or drop the table to start over")

// location is where the log is, or will be created.
type location struct {
	schema string
	exists bool
	keyed  bool // a restore adds the primary key after the rows
}

// settled reports whether the log was found in its schema a short while ago.
func (l *Log) settled() bool {
	at := l.foundAt.Load()
	return at != nil && time.Since(*at) < lookEvery
}

// locate enters the schema of this fleet's log.
func (l *Log) locate(ctx context.Context) (location, error) {
	layout, err := l.db.Layout(ctx, table)
	if err != nil {
		return location{}, err
	}
	held := map[string]string{}
	for _, name := range layout.Usable {
		if !layout.Tables[name][table].Readable {
			continue
		}
		rows, err := l.db.Exec(ctx, postgres.SQL(fmt.Sprintf(readHead, postgres.Quote(name)), l.fleet))
		if err != nil && postgres.Code(err) != postgres.UndefinedTable {
			return location{}, err
		}
		for _, row := range rows {
			held[name] = identify(control.Record{N: row.Bigint(0), Data: row[1]})
		}
	}
	home := l.Home()
	choice, err := home.Choose(ctx, layout, held)
	if err != nil {
		return location{}, err
	}
	found, exists := layout.Tables[choice.Schema][table]
	id := held[choice.Schema]
	if id != "" {
		home.Use(postgres.Place{ID: id, Schema: choice.Schema})
	} else if slices.ContainsFunc(home.Own(), func(p postgres.Place) bool { return p.ID != "" }) {
		choice.Warnings = append(choice.Warnings, "the schema "+choice.Schema+" has none of this fleet's changes: "+
			"if a dump is being restored, wait for it; otherwise start over with `weir control restore` or `weir control accept`")
	}
	home.Enter(choice)
	l.hasTable.Store(exists)
	l.foundAt.Store(nil)
	if id != "" {
		l.foundAt.Store(new(time.Now()))
	}
	return location{schema: choice.Schema, exists: exists, keyed: found.Keys > 0}, nil
}

// identify names the log that a record belongs to.
func identify(r control.Record) string {
	if id := control.LogOf(r); id != "" {
		return id
	}
	return "damaged"
}
