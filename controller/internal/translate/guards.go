package translate

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"weir/controller/internal/names"
	"weir/internal/config/routekeys"
)

// A request must pass the guards of every target, but a route in weir has one allow list and one auth section. Each further one
// goes onto a route that no client can reach, which the rule's route names in guards_of. Deny lists and limits simply add up.

// guardRoute is such a route.
type guardRoute struct {
	name  string
	use   []string
	users []guardUser
}

type guardUser struct {
	entry  *entry
	source []layer // layers that give the entry this guard
}

// separateGuards takes the guards that a route can't have itself out of its layers, and returns them.
func separateGuards(layers []layer) (guards [][]layer) {
	for _, key := range []string{"allow", "auth"} {
		groups := groupGuards(layers, key)
		// The route's own auth names the caller. It is the broadest one that can, so that the owner's limits by customer hold.
		own := 0
		for i, group := range groups {
			if namesCaller(merged(group...).under(key)) {
				own = i
			}
		}
		for i, group := range slices.Backward(groups) {
			if i != own {
				guards = append(guards, takeOut(group, key))
			}
		}
	}
	return guards
}

// groupGuards returns the layers that have a guard, the most specific one first. A layer that only repeats or narrows a broader
// one, as with a scope, is in the same group.
func groupGuards(layers []layer, key string) (groups [][]layer) {
	for _, l := range slices.Backward(layers) {
		guard := merged(l).under(key)
		switch {
		case len(guard) == 0:
		case len(groups) > 0 && canMerge(merged(groups[0]...), guard):
			groups[0] = slices.Insert(groups[0], 0, l)
		default:
			groups = slices.Insert(groups, 0, []layer{l})
		}
	}
	return groups
}

// canMerge reports whether two guards can become one that admits no request which either would refuse.
func canMerge(broad, narrow values) bool {
	for path, value := range narrow {
		other, isSet := broad[path]
		if isSet && !routekeys.IsJoined(path) && !reflect.DeepEqual(value, other) {
			return false
		}
	}
	isComplete := narrow["auth.require"] != nil
	for _, waiver := range []string{"auth.optional", "auth.forward.on_outage"} {
		if (isComplete || narrow[waiver] != nil) && broad.text(waiver) != narrow.text(waiver) {
			return false
		}
	}
	// A partial section has no other use than to change these, so the owner has offered it for that.
	loosens := func(path string) bool { return narrow[path] != nil && broad[path] == nil }
	return !isComplete || !slices.ContainsFunc([]string{"auth.jwt.customer", "auth.mtls.customer", "auth.forward.cache"}, loosens)
}

// namesCaller reports whether every request that passes some auth has a customer.
func namesCaller(auth values) bool {
	hasNamelessService := auth["auth.forward.url"] != nil && auth["auth.forward.customer"] == nil
	admitsAnonymous := strings.EqualFold(auth.text("auth.optional"), "true") || auth.text("auth.forward.on_outage") == "open"
	return auth["auth.require"] != nil && !hasNamelessService && !admitsAnonymous
}

// takeOut moves the values of one top-level key into new layers.
func takeOut(layers []layer, key string) (taken []layer) {
	for _, l := range layers {
		part := layer{policy: l.policy, settings: slices.Clone(l.settings)}
		for i, s := range l.settings {
			part.settings[i].values = s.values.under(key)
			maps.DeleteFunc(s.values, func(path string, _ any) bool { return topKey(path) == key })
		}
		taken = append(taken, part)
	}
	return taken
}

// addGuard returns the name of the route that has a guard.
func (d *draft) addGuard(layers []layer, user *entry) string {
	use := d.addSettings(layers)
	i := slices.IndexFunc(d.guards, func(g guardRoute) bool { return slices.Equal(g.use, use) })
	if i < 0 {
		i = len(d.guards)
		name := names.InWeir("Guard", strings.Join(use, "_And_"))
		d.guards = append(d.guards, guardRoute{name: name, use: use})
	}
	d.guards[i].users = append(d.guards[i].users, guardUser{entry: user, source: layers})
	return d.guards[i].name
}
