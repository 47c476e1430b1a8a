package postgres

import "strings"

// Quote returns a name as an SQL identifier.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// Script returns statements as one transaction for a DBA. It sees only the given schema, or else the first of search_path.
func Script(schema string, statements ...string) string {
	enter := Quietly(`SELECT set_config('search_path', coalesce(quote_ident(current_schema()), ''), true)`)
	if schema != "" {
		enter = "SET LOCAL search_path = " + Quote(schema)
	}
	all := append([]string{"BEGIN", "SET LOCAL client_min_messages = warning", enter}, statements...)
	return strings.Join(all, ";\n\n") + ";\n\nCOMMIT;\n"
}

// Quietly turns a SELECT into a statement that prints nothing.
func Quietly(query string) string {
	return "DO $$ BEGIN PERFORM" + strings.TrimPrefix(query, "SELECT") + "; END $$"
}
