package pgbooks

import (
	"context"
	"embed"
	"fmt"
	"strings"

	"weir/internal/postgres"
)

// A migration's version is its position by name. Once released, a migration never changes.
//
//go:embed migrations/*.sql
var migrations embed.FS

// An addition is a change that older gateways can ignore, so it leaves the version alone. It is applied once, by name.
//
//go:embed additions/*.sql
var additions embed.FS

const (
	readVersion    = `SELECT coalesce(max(version), 0) FROM weir_usage_migrations`
	createVersions = `CREATE TABLE IF NOT EXISTS weir_usage_migrations (version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now())`
	applyOnce      = `DO $migration$ BEGIN
		INSERT INTO weir_usage_migrations VALUES (%d) ON CONFLICT DO NOTHING;
		IF FOUND THEN %s END IF;
	END $migration$`

	readAdditions   = `SELECT json_object_agg(name, true) FROM weir_usage_additions`
	createAdditions = `CREATE TABLE IF NOT EXISTS weir_usage_additions (name text PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now())`
	addOnce         = `DO $migration$ BEGIN
		INSERT INTO weir_usage_additions VALUES ('%s') ON CONFLICT DO NOTHING;
		IF FOUND THEN %s END IF;
	END $migration$`
)

// ID returns a random name that is the same for all gateways that share these books.
func (b *Books) ID(ctx context.Context) (id string, err error) {
	if err = migrate(ctx, b.reader); err == nil {
		err = get(ctx, b.reader, &id, `SELECT id FROM weir_usage_identity`)
	}
	return id, err
}

// migrate brings the schema up to date, and refuses a newer one. Each call begins with it, because the database can be replaced at any time.
func migrate(ctx context.Context, db *postgres.DB) error {
	var version int
	if err := get(ctx, db, &version, readVersion); err != nil && postgres.Code(err) != postgres.UndefinedTable {
		return err
	}
	files, _ := migrations.ReadDir("migrations") // embedded files are always there
	if version > len(files) {
		return fmt.Errorf("the usage tables have schema version %d, and this gateway knows only %d: upgrade it", version, len(files))
	}
	for _, file := range files[version:] {
		version++
		text, _ := migrations.ReadFile("migrations/" + file.Name())
		if err := write(ctx, db, sql(createVersions), sql(fmt.Sprintf(applyOnce, version, text))); err != nil {
			return fmt.Errorf("migrate the usage tables to version %d: %w", version, advise(err))
		}
	}
	return extend(ctx, db)
}

// extend applies the additions that the database lacks. It ignores those that this gateway does not know.
func extend(ctx context.Context, db *postgres.DB) error {
	var applied map[string]bool
	if err := get(ctx, db, &applied, readAdditions); err != nil && postgres.Code(err) != postgres.UndefinedTable {
		return advise(err)
	}
	files, _ := additions.ReadDir("additions") // embedded files are always there
	for _, file := range files {
		name := strings.TrimSuffix(file.Name(), ".sql")
		if applied[name] {
			continue
		}
		text, _ := additions.ReadFile("additions/" + file.Name())
		if err := write(ctx, db, sql(createAdditions), sql(fmt.Sprintf(addOnce, name, text))); err != nil {
			return fmt.Errorf("add %s to the usage tables: %w", name, advise(err))
		}
	}
	return nil
}

// advise tells a user who may not change the schema what to do.
func advise(err error) error {
	if postgres.Code(err) != postgres.InsufficientPrivilege {
		return err
	}
	return fmt.Errorf("%w: have the tables' owner run what `weir usage migrations` prints", err)
}
