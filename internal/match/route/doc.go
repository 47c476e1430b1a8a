// Package route finds the first rule, in file order, that matches a request head.
//
// # Paths
//
// A rule's path is one of
//
//	""  or  "/*"        every path
//	"/exact"            this path; "/exact/" is another one
//	"/prefix/*"         "/prefix" and everything below it: "/prefix/", "/prefix/a/b", but not "/prefixed"
//	"/users/:id/orders" ":id" stands for one segment that is not empty; "/*" may follow
//	"~^/v[12]/"         a regular expression (RE2), anywhere in the path unless anchored
//
// Paths are case-sensitive and normalised before matching (see [Normalize]). A pattern that could never match is rejected with a
// suggestion. Normalisation keeps reserved characters escaped (RFC 3986, 2.2), but many servers treat %40 and @ alike. So all
// patterns see !$&'()*+,;=:@[] decoded, and neither spelling bypasses a route. A trailing dot in a host is ignored.
//
// Many servers are more lenient, so [Spellings] finds the rules that a path misses only by letter case, ;parameters or a trailing
// slash.
//
// # Lookup
//
// A [Table] gives the same result as a linear search, which the tests check. Rules are grouped by host pattern, and each group has
// a tree of path segments with sorted rule numbers. A host with n labels is in at most n+1 groups. Regular expressions sit under
// their literal prefix: "~^/users/[0-9]+$" under /users. The lowest-numbered match wins, and rules or subtrees that cannot beat the
// best so far are skipped.
//
// If rules require many different values of one header or query parameter, each value has such groups of its own.
//
// A lookup costs one map access per label, segment and such field. Other rules that share host and path are tried one by one. So
// are regular expressions without a literal first segment, at about 0.2 to 1 µs each.
//
// # What this package does not do
//
// It does not parse requests or queries, or sort rules by specificity. Tables share no memory: a reload compiles a new one.
package route
