package explain

import (
	"fmt"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// This file is a plain model of who is let in. It shares no code with the gateway.

// world is a configuration, its customers and its blocks.
type world struct {
	routes      []modelRoute // in order; the last takes every path
	customers   map[string]modelCustomer
	smallPlan   []string // the routes of the plan "small"
	blockedAddr string
}

type modelRoute struct {
	name, pattern string
	pool          string // "": it only refuses
	require       []string
	optional      bool
	scope         bool // it needs the scope write
	officeOnly    bool
	exact         bool
	strips        bool // it rewrites the path, which changes nothing here
}

type modelCustomer struct {
	plan                        string // "", all, small, spent (its limit is 0), or gone
	suspended, deleted, blocked bool
}

// modelRequest has a path that the application takes for one of route meant.
type modelRequest struct {
	meant, path string
	isRespelled bool
	isProxied   bool // Otherwise another proxy chooses the server.
	address     string
	customer    string
	key         string // "", good, unscoped, revoked or made-up
	token       string // "", good, unscoped or forged
}

const office, street = "192.0.2.7", "198.51.100.9"

// examples has a path of each route.
var examples = map[string]string{"admin": "/admin/users", "export": "/export", "user": "/users/7", "report": "/reports/a.csv", "site": "/shop/item"}

func (r modelRoute) isGuarded() bool { return r.pool == "" || r.require != nil || r.officeOnly }

// routesOf returns the routes whose guards a request must pass. The last one serves it.
func (w world) routesOf(q modelRequest) []modelRoute {
	site := w.routes[len(w.routes)-1]
	meant := w.routes[slices.IndexFunc(w.routes, func(r modelRoute) bool { return r.name == q.meant })]
	switch {
	case !q.isRespelled || meant.name == site.name:
		return []modelRoute{meant}
	case meant.exact || !meant.isGuarded() || site.pool == "":
		return []modelRoute{site}
	case meant.pool == "":
		return []modelRoute{meant}
	case meant.pool == site.pool || !q.isProxied:
		return []modelRoute{site, meant}
	}
	return []modelRoute{site}
}

// status returns what a request gets.
func (w world) status(q modelRequest) int {
	routes := w.routesOf(q)
	if q.address == w.blockedAddr || q.address != office && slices.ContainsFunc(routes, func(r modelRoute) bool { return r.officeOnly }) {
		return 403
	}
	isNamed := false
	for _, r := range routes {
		if r.require == nil {
			continue
		}
		var status int
		if isNamed, status = w.prove(r, q); status != 200 {
			return status
		}
		if isNamed && w.standing(q.customer, []modelRoute{r}) == 403 {
			return 403
		}
	}
	status := 200
	if isNamed {
		status = w.standing(q.customer, routes)
	}
	if status == 200 && routes[len(routes)-1].pool == "" {
		return 404
	}
	return status
}

// prove judges the credentials at one route.
func (w world) prove(r modelRoute, q modelRequest) (isNamed bool, status int) {
	c, credential := w.customers[q.customer], ""
	takesTokens := slices.Contains(r.require, "jwt")
	if takesTokens {
		credential = q.token
	} else if q.token != "" { // a bearer value is taken for a key
		credential = "made-up"
	}
	if slices.Contains(r.require, "key") && q.key != "" {
		credential = q.key
		if c.deleted { // its keys went with it
			credential = "made-up"
		}
	}
	switch {
	case credential == "" && r.optional:
		return false, 200
	case credential != "good" && credential != "unscoped":
		return false, 401
	case c.suspended, c.deleted, r.scope && credential == "unscoped":
		return false, 403
	case takesTokens && q.token == "forged":
		return false, 401
	}
	return true, 200
}

// standing returns what a customer gets once its name is known. Envoy's calls have no routes.
func (w world) standing(name string, routes []modelRoute) int {
	c := w.customers[name]
	lacks := func(r modelRoute) bool { return r.require != nil && !slices.Contains(w.smallPlan, r.name) }
	switch {
	case c.suspended, c.deleted, c.blocked, c.plan == "gone", c.plan == "small" && slices.ContainsFunc(routes, lacks):
		return 403
	case c.plan == "spent":
		return 429
	}
	return 200
}

func sometimes(t *rapid.T, label string) bool { return rapid.IntRange(0, 4).Draw(t, label) == 4 }

func oneOf(t *rapid.T, label string, values ...string) string {
	return rapid.SampledFrom(values).Draw(t, label)
}

func drawWorld(t *rapid.T) world {
	w := world{customers: map[string]modelCustomer{}, blockedAddr: oneOf(t, "blocked", "", "", "", street)}
	patterns := [][2]string{{"admin", "/admin/*"}, {"export", "/export"}, {"user", "/users/:id"}, {"report", `~^/reports/[a-z]+\.csv$`}}
	for _, p := range append(rapid.Permutation(patterns).Draw(t, "order"), [2]string{"site", ""}) {
		r := modelRoute{name: p[0], pattern: p[1], pool: oneOf(t, "pool", "a", "a", "a", "a", "b", "")}
		r.officeOnly, r.exact = sometimes(t, "office"), sometimes(t, "exact")
		r.strips = r.pool != "" && r.name == "admin" && rapid.Bool().Draw(t, "strips")
		if require := oneOf(t, "require", "key", "", "jwt", "key jwt"); require != "" {
			r.require, r.optional, r.scope = strings.Fields(require), sometimes(t, "optional"), sometimes(t, "scope")
		}
		if r.name == "site" || rapid.Bool().Draw(t, "in the plan") {
			w.smallPlan = append(w.smallPlan, r.name)
		}
		w.routes = append(w.routes, r)
	}
	for i := range 3 {
		w.customers[fmt.Sprint("c", i)] = modelCustomer{plan: oneOf(t, "plan", "all", "small", "", "spent", "gone"),
			suspended: sometimes(t, "suspended"), deleted: sometimes(t, "deleted"), blocked: sometimes(t, "blocked")}
	}
	return w
}

func drawRequest(t *rapid.T, w world) modelRequest {
	q := modelRequest{meant: rapid.SampledFrom(w.routes).Draw(t, "route").name, address: oneOf(t, "address", office, office, street)}
	q.customer = oneOf(t, "customer", "c0", "c1", "c2")
	q.key = oneOf(t, "key", "good", "good", "", "", "unscoped", "revoked", "made-up")
	q.token = oneOf(t, "token", "", "", "good", "good", "unscoped", "forged")
	first, rest, _ := strings.Cut(examples[q.meant][1:], "/")
	q.path = "/" + oneOf(t, "spelling", first, strings.ToUpper(first), first+";v=1", ";/"+first)
	if rest != "" {
		q.path += "/" + rest
	}
	q.isRespelled = q.path != examples[q.meant]
	if rapid.Bool().Draw(t, "slash") {
		q.path += "/"
		q.isRespelled = q.isRespelled || q.meant != "admin" // /admin/* takes that as it is
	}
	return q
}
