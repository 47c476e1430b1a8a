package pgbooks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/internal/remote/postgres"
)

// Home says which schema the books use, and what is amiss about the database.
func (b *Books) Home() *postgres.Home { return b.writer.Home() }

// ID returns a random name that is the same for all gateways that share these books.
func (b *Books) ID(ctx context.Context) (id string, err error) {
	if err = migrate(ctx, b.reader); err == nil {
		err = get(ctx, b.reader, &id, `SELECT id FROM weir_usage_identity`)
	}
	return id, err
}

// errRestoring marks tables that a restore may be filling.
var errRestoring = errors.New("waiting for a restore")

// migrate chooses the schema and brings its tables up to date. It refuses newer tables, and those that are being restored.
// Each call begins with it, because the database can be replaced at any time.
func migrate(ctx context.Context, db *postgres.DB) error {
	found, err := inspect(ctx, db)
	if errors.Is(err, errRestoring) { // another gateway may have migrated between two of its queries
		found, err = inspect(ctx, db)
	}
	if err != nil {
		return err
	}
	if err := found.apply(ctx, db); err != nil {
		return err
	}
	if found.ID == "" {
		if err := get(ctx, db, &found.ID, `SELECT id FROM weir_usage_identity`); err != nil {
			return err
		}
	}
	db.Home().Use(postgres.Place{ID: found.ID, Schema: found.schema})
	return nil
}

// contents is what one schema holds of the usage tables.
type contents struct {
	schema, user string
	tables       map[string]postgres.Table

	ID        string
	Version   int
	Additions []string
}

// inspect enters the schema of this gateway's tables. It fails unless they are whole, or may be created.
func inspect(ctx context.Context, db *postgres.DB) (*contents, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	layout, err := db.Layout(ctx, tableNames...)
	if err != nil {
		return nil, err
	}
	all := map[string]*contents{}
	held := map[string]string{}
	for _, schema := range layout.Usable {
		c := &contents{schema: schema, user: layout.User, tables: layout.Tables[schema]}
		if err := c.read(ctx, db); err != nil {
			return nil, err
		}
		all[schema] = c
		held[schema] = c.ID
	}
	home := db.Home()
	choice, err := home.Choose(ctx, layout, held)
	if err != nil {
		return nil, home.Block(err)
	}
	if err := all[choice.Schema].check(ctx, home); err != nil {
		return nil, home.Block(err)
	}
	if layout.Encoding != "UTF8" && layout.Encoding != "SQL_ASCII" {
		choice.Warnings = append(choice.Warnings, fmt.Sprintf("the database uses the encoding %s, not UTF-8, "+
			"so a billing account's name can be garbled or block all usage writes: "+
			"move the tables to a database created with ENCODING 'UTF8'", layout.Encoding))
	}
	if c := all[choice.Schema]; slices.ContainsFunc(steps, func(s step) bool { return s.onlyViews && c.awaitsOwner(s) }) {
		choice.Warnings = append(choice.Warnings, "the SQL usage views are outdated and show a separate row for each of a customer's "+
			"plans: ask the views' owner to run "+c.command())
	}
	home.Enter(choice)
	return all[choice.Schema], nil
}

// read fills in the identity and the ledgers, as far as their tables exist and may be read.
func (c *contents) read(ctx context.Context, db *postgres.DB) error {
	var columns []string
	for _, part := range [...]struct{ table, query string }{
		{identityTable, `(SELECT min(id::text) FROM %s) AS id`},
		{versionsTable, `(SELECT max(version) FROM %s) AS version`},
		{additionsTable, `ARRAY(SELECT name FROM %s) AS additions`},
	} {
		if c.tables[part.table].Readable {
			columns = append(columns, fmt.Sprintf(part.query, postgres.Quote(c.schema)+"."+part.table))
		}
	}
	if columns == nil {
		return nil
	}
	return get(ctx, db, c, "SELECT c FROM (SELECT "+strings.Join(columns, ", ")+") AS c")
}

func (c *contents) has(s step) bool {
	if s.version > 0 {
		return s.version <= c.Version
	}
	return slices.Contains(c.Additions, s.name)
}

// check returns nil if the tables are whole, or if there are none and nobody misses them.
func (c *contents) check(ctx context.Context, home *postgres.Home) error {
	if len(c.tables) == 0 {
		here := func(p postgres.Place) bool { return !p.Former }
		if !slices.ContainsFunc(home.Own(), here) && !slices.ContainsFunc(home.Others(ctx), here) {
			return nil
		}
		return fmt.Errorf("%w: the usage tables are missing from the schema %s: restore a dump, or start over with %s",
			errRestoring, c.schema, c.command())
	}
	if c.Version > len(migrations) {
		return fmt.Errorf("the usage tables have schema version %d, "+
			"but this gateway supports only up to %d: upgrade the gateway", c.Version, len(migrations))
	}
	lack := c.lack()
	for _, name := range tableNames {
		if table, exists := c.tables[name]; exists && !table.Readable && lack == "" {
			return fmt.Errorf("%s does not have permission to read %s: ask the tables' owner to run %s", c.user, name, c.command())
		}
	}
	if lack == "" && (c.ID == "" || c.Version == 0) {
		lack = identityTable + " or " + versionsTable + " is empty"
	}
	if lack != "" {
		return fmt.Errorf("%w: in the schema %s, %s: finish the restore, or drop all weir_usage_* tables and start over with %s",
			errRestoring, c.schema, lack, c.command())
	}
	return nil
}

// lack names a table or key that is missing. A restore creates the tables, fills them, and adds the keys last.
func (c *contents) lack() string {
	for _, s := range steps {
		for _, name := range tableNames {
			keys, needed := s.tables[name]
			switch table, exists := c.tables[name]; {
			case needed && exists && table.Keys < keys:
				return name + " is missing a key"
			case needed && !exists && (s.version == 1 || c.has(s)):
				return name + " is missing"
			}
		}
	}
	return ""
}

// command is the one that creates and updates these tables.
func (c *contents) command() string {
	return fmt.Sprintf("`weir usage migrations --schema %s --grant %s | psql DATABASE`", c.schema, c.user)
}

// apply runs the steps that the schema lacks, each in a transaction. It ignores additions that this gateway does not know.
// It leaves the indexes to addIndexes.
func (c *contents) apply(ctx context.Context, db *postgres.DB) error {
	for _, s := range steps {
		if s.onlyIndex {
			continue
		}
		err := c.run(ctx, db, s)
		if postgres.Code(err) == postgres.InsufficientPrivilege {
			return db.Home().Block(fmt.Errorf("the usage tables need the migration %s: %w: ask the tables' owner to run %s", s.name, err, c.command()))
		}
		if err != nil {
			return fmt.Errorf("applying the migration %s to the usage tables: %w", s.name, err)
		}
	}
	return nil
}

// addIndexes builds the optional indexes. That can take long or fail in a large table, so records and reports don't depend on it.
func addIndexes(ctx context.Context, db *postgres.DB) error {
	found, err := inspect(ctx, db)
	if err != nil {
		return err
	}
	for _, s := range steps {
		if !s.onlyIndex {
			continue
		}
		if err := found.run(ctx, db, s); err != nil {
			return fmt.Errorf("adding the optional index %s: %w: to add it by hand, run %s", s.name, err, found.command())
		}
	}
	return nil
}

// run does what is left of a step, in one transaction.
func (c *contents) run(ctx context.Context, db *postgres.DB, s step) error {
	var statements []postgres.Statement
	for _, text := range c.due(s) {
		statements = append(statements, sql(text))
	}
	if statements == nil {
		return nil
	}
	return write(ctx, db, statements...)
}

// awaitsOwner reports whether a step is left out because the gateway neither needs it nor has the right to run it.
func (c *contents) awaitsOwner(s step) bool {
	return (s.onlyViews || s.onlyIndex) && !c.has(s) && c.Version > 0 && !c.tables[versionsTable].Owned
}

// due returns what is left to do of a step.
func (c *contents) due(s step) (statements []string) {
	if c.awaitsOwner(s) {
		return nil
	}
	if !c.has(s) {
		return s.statements
	}
	for _, added := range s.columns {
		if !slices.Contains(c.tables[added.table].Columns, added.name) {
			statements = append(statements, added.restore())
		}
	}
	return statements
}
