package pgbooks

import (
	"context"
	"embed"
	"fmt"

	"weir/internal/postgres"
)

// A migration's version is its position by name. Once released, a migration never changes.
//
//go:embed migrations/*.sql
var migrations embed.FS

const (
	readVersion    = `SELECT coalesce(max(version), 0) FROM weir_usage_migrations`
	createVersions = `CREATE TABLE IF NOT EXISTS weir_usage_migrations (version integer PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now())`
	applyOnce      = `DO $migration$ BEGIN
		INSERT INTO weir_usage_migrations VALUES (%d) ON CONFLICT DO NOTHING;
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
			return fmt.Errorf("migrate the usage tables to version %d: %w", version, err)
		}
	}
	return nil
}
