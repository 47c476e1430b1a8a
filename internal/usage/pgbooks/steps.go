package pgbooks

import (
	"embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"weir/internal/remote/postgres"
)

// A migration's version is its position by name. Older gateways refuse a version that they don't know.
// An addition is a change that they can ignore: it is applied once by name, and leaves the version alone.
// Once released, neither changes.
//
//go:embed migrations/*.sql additions/*.sql
var files embed.FS

const (
	versionsTable  = "weir_usage_migrations"
	additionsTable = "weir_usage_additions"
	identityTable  = "weir_usage_identity"

	createLedger = `CREATE TABLE IF NOT EXISTS %s (%s PRIMARY KEY, applied_at timestamptz NOT NULL DEFAULT now())`
	applyOnce    = `DO $migration$ BEGIN
INSERT INTO %s VALUES (%s) ON CONFLICT DO NOTHING;
IF FOUND THEN
%sEND IF;
END $migration$`
	grantRights = `GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO `
	shareTables = `-- Roles that deliver usage get the same rights on the new tables.
DECLARE writer text; BEGIN
    FOR writer IN SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
        FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
        WHERE oid = 'weir_usage_journals'::regclass AND privilege_type = 'INSERT'
    LOOP EXECUTE '` + grantRights + `' || writer; END LOOP;
END;
`
)

// step is a migration or an addition.
type step struct {
	name       string
	version    int // 0 for an addition
	statements []string
	tables     map[string]int // that it needs, with the number of their unique keys
	columns    []column       // that it adds to earlier tables

	// Gateways work without such a step, so it can wait for the tables' owner.
	onlyViews, onlyIndex bool
}

// column is one that an addition adds. pg_restore --clean of an older dump takes it away, and leaves the addition on record.
type column struct{ table, name, definition string }

func (c column) restore() string {
	return fmt.Sprintf("ALTER TABLE %s ADD COLUMN IF NOT EXISTS %s %s", c.table, c.name, c.definition)
}

var (
	comment     = regexp.MustCompile(`--.*`)
	createTable = regexp.MustCompile(`CREATE TABLE (\w+)([^;]*)`)
	addColumn   = regexp.MustCompile(`ALTER TABLE (\w+) ADD COLUMN (\w+) ([^;]*)`)

	migrations = readSteps("migrations")
	steps      = slices.Concat(migrations, readSteps("additions"))
	tableNames = namesOfTables()
)

func readSteps(dir string) (all []step) {
	entries, _ := files.ReadDir(dir) // embedded files are always there
	for i, entry := range entries {
		content, _ := files.ReadFile(dir + "/" + entry.Name())
		text := string(content)
		s := step{name: strings.TrimSuffix(entry.Name(), ".sql"), tables: map[string]int{}}
		code := comment.ReplaceAllString(text, "")
		for _, m := range createTable.FindAllStringSubmatch(code, -1) {
			s.tables[m[1]] = strings.Count(m[2], "PRIMARY KEY") + strings.Count(m[2], "UNIQUE")
		}
		for _, m := range addColumn.FindAllStringSubmatch(code, -1) {
			s.columns = append(s.columns, column{table: m[1], name: m[2], definition: m[3]})
		}
		s.onlyViews = strings.Contains(code, "REPLACE VIEW") && !strings.Contains(code, "TABLE")
		s.onlyIndex = strings.Contains(code, "CREATE INDEX") && !strings.Contains(code, "TABLE")
		if dir == "migrations" {
			s.version = i + 1
			s.record(versionsTable, "version integer", fmt.Sprint(s.version), text)
		} else {
			created := append(slices.Sorted(maps.Keys(s.tables)), additionsTable)
			s.record(additionsTable, "name text", "'"+s.name+"'", text+fmt.Sprintf(shareTables, strings.Join(created, ", ")))
		}
		all = append(all, s)
	}
	return all
}

// record sets the statements that run text unless the ledger has the key.
func (s *step) record(ledger, keyColumn, key, text string) {
	s.tables[ledger] = 1
	s.statements = []string{fmt.Sprintf(createLedger, ledger, keyColumn), fmt.Sprintf(applyOnce, ledger, key, text)}
}

func namesOfTables() []string {
	all := map[string]int{}
	for _, s := range steps {
		maps.Copy(all, s.tables)
	}
	return slices.Sorted(maps.Keys(all))
}

// Migrations returns a script that brings the tables up to date, from any version and as often as it is run.
// An empty schema is the first of search_path. The roles get the rights that a gateway needs.
func Migrations(schema string, roles []string) string {
	statements := []string{postgres.Quietly(lock)}
	for _, s := range steps {
		statements = append(statements, "-- "+s.name+"\n"+strings.Join(s.statements, ";\n"))
		for _, c := range s.columns {
			statements = append(statements, c.restore())
		}
	}
	for _, role := range roles {
		statements = append(statements, fmt.Sprintf(grantRights, strings.Join(tableNames, ", "))+postgres.Quote(role))
	}
	return postgres.Script(schema, statements...)
}
