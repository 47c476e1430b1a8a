package postgres

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// Layout is what a connection finds along its search_path.
type Layout struct {
	Path     string
	User     string
	Encoding string                      // of the database
	Usable   []string                    // the schemas that exist and that the user may use, in order
	Tables   map[string]map[string]Table // by schema and name
}

// Table describes a table.
type Table struct {
	Readable bool
	Owned    bool // The user may alter it, and may create others in its schema.
	Keys     int  // unique indexes, which a restore adds after the data
	Columns  []string
}

const readLayout = `SELECT json_build_object(
	'Path', current_setting('search_path'), 'User', current_user, 'Encoding', current_setting('server_encoding'),
	'Usable', ARRAY(SELECT s FROM unnest(current_schemas(false)) WITH ORDINALITY AS u (s, i) WHERE s !~ '^pg_' ORDER BY i),
	'Tables', (SELECT json_object_agg(nspname, tables) FROM (
		SELECT nspname, json_object_agg(relname, json_build_object(
			'Readable', has_table_privilege(c.oid, 'SELECT'),
			'Owned', pg_has_role(relowner, 'USAGE') AND has_schema_privilege(n.oid, 'CREATE'),
			'Keys', (SELECT count(*) FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid),
			'Columns', ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0))) AS tables
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE nspname = ANY (current_schemas(false)) AND relname = ANY (string_to_array($1::text, ' ')::name[]) GROUP BY 1
	) AS t))`

// A pooler may drop the search_path of the connection string, and leave the role's.
const restorePath = `SELECT set_config('search_path', concat_ws(', ',
	nullif(nullif($1::text, ''), current_setting('search_path')), nullif(current_setting('search_path'), '')), true)`

// Layout looks for the named tables in each schema of search_path.
func (db *DB) Layout(ctx context.Context, tables ...string) (*Layout, error) {
	if err := db.acquire(ctx); err != nil {
		return nil, err
	}
	defer db.release()
	rows, err := db.sendLocked(ctx, SQL(restorePath, []byte(db.askedPath)), SQL(readLayout, []byte(strings.Join(tables, " "))))
	if err != nil {
		return nil, err
	}
	l := new(Layout)
	return l, json.Unmarshal(rows[0][0], l)
}

// find returns the schema of one of the places, or "". If no schema has a place's data, its former schema counts: a restore may fill it.
func (l *Layout) find(places []Place, held map[string]string) string {
	for _, schema := range l.Usable {
		if held[schema] != "" && slices.ContainsFunc(places, func(p Place) bool { return p.ID == held[schema] }) {
			return schema
		}
	}
	for _, schema := range l.named() {
		if schema == "$user" {
			schema = l.User
		}
		if slices.ContainsFunc(places, func(p Place) bool { return p.Schema == schema && !p.Former }) {
			return schema
		}
	}
	return ""
}

// missingFirst returns the first schema that search_path names, if it is not usable. "$user" may be missing, as it is by default.
func (l *Layout) missingFirst() string {
	for _, schema := range l.named() {
		switch {
		case schema == l.Usable[0], schema == "$user" && l.User == l.Usable[0]:
			return ""
		case schema != "$user" && !strings.HasPrefix(schema, "pg_"):
			return schema
		}
	}
	return ""
}

var pathItem = regexp.MustCompile(`"((?:[^"]|"")*)"|[^\s,]+`)

// named returns the items of search_path.
func (l *Layout) named() (schemas []string) {
	for _, item := range pathItem.FindAllStringSubmatch(l.Path, -1) {
		if !strings.HasPrefix(item[0], `"`) {
			schemas = append(schemas, strings.Map(lowerASCII, item[0]))
		} else if item[1] != "" {
			schemas = append(schemas, strings.ReplaceAll(item[1], `""`, `"`))
		}
	}
	return schemas
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}
