// Package body edits JSON documents without decoding them. It sets, removes and renames values, and copies everything else byte for
// byte. Member order, spelling, white space and duplicate names are preserved.
//
// # Paths
//
// A path selects values from the top of the document:
//
//	user.address.zip      members by name
//	items[0].id           the first element of an array
//	items[].price         every element
//	[].id                 the top is an array
//	user["first.name"]    a name, written as a JSON string, that holds dots, brackets, quotes or spaces
//
// Names are case-sensitive and compared after unescaping. An operation applies to every duplicate of a name, so a duplicate cannot
// hide a member from removal. A step matches nothing in a value of another type.
//
// # Operations
//
// Operations apply in order.
//
//   - Set replaces the selected values. If the path ends in names, it creates missing or null objects and appends new members. It
//     never adds array elements.
//   - Remove deletes members or elements. Later elements move up.
//   - Rename renames members in place, and removes other members that have the new name.
//
// An operation with a condition applies only if a given member is there, and is neither false nor null. It takes a pass of its own.
//
// A value is JSON, or a string template with ${name} placeholders; $${ escapes ${. A missing name gives empty text, or null if it
// is the whole template.
//
// # How it works
//
// Compile groups independent operations into passes, usually one. A pass walks the document with a tree of path steps, checks its
// grammar (RFC 8259) and copies the bytes between edits. An object with a rename is scanned once more. Each pass is O(n).
//
// tidwall/sjson 1.2 and buger/jsonparser 1.6 silently accept invalid JSON, edit only the first duplicate, cannot rename, and need a
// pass per operation. encoding/json/jsontext would leave edits, white space and commas to us.
//
// # What this package does not do
//
// The caller handles HTTP headers, and decides what happens to invalid JSON. If an operation protects something, never forward a
// document that Apply rejected: its reader may be less strict. The package reads only UTF-8 and does not validate it. It does not
// fold case outside conditions, reject duplicates or compute values.
package body
