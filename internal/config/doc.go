// Package config turns flags, variables and a file into one validated [Config] with its defaults filled in. It reports all faults
// at once, each with its position and a remedy.
//
// [Source.Load] takes four steps:
//
//  1. Parse YAML or JSON into a tree with positions (package yamltree), and add included files, shared settings and address
//     lists (compose*.go). An error here ends the load.
//  2. Put the values of flags and WEIR_ variables into the tree (source.go).
//  3. Decode the tree into the structs, whose tags are the schema (decode.go). Decoding continues after a fault.
//  4. Let policies inherit from their parents, then check names, references, addresses, files and expressions (check*.go).
//     Paths that already have a fault are skipped, so each mistake is reported once.
//
// An empty value has its key's default, unless that would open a guard (guards.go).
//
// # Variables and aliases
//
// ${NAME} and ${NAME:-default} are environment variables if NAME is upper case; $${ is a literal ${. They are expanded in decoded
// values, so they cannot change the file's structure. A lower-case ${name} is a dimension or regex group in templates, and a fault
// elsewhere. Anchors, aliases and merge keys work as in YAML 1.1, within the limits of package yamltree.
//
// # Changes through the API
//
// [Config.With] adds policies to a valid Config, and [Config.WithBackpressure] replaces backpressure keys. Both run the same checks
// as a load. Their text comes from the network, so it cannot use variables, files or aliases.
//
// # What this package does not do
//
// It opens no sockets and resolves no names. It reads certificates only to check them. It does not analyze routes itself:
// plain_routes.go hands them to the packages routeset and exposure as plain values.
//
// Package lint finds the warnings, with the help of notes.go. Package ratelimit imports the files of envoyproxy/ratelimit.
package config
