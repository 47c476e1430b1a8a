package blocks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/match/route"
)

// Routes implements component.Component.
func (b *Blocks) Routes() []api.Route {
	return []api.Route{
		api.Show(api.ListBlocks, b.list),
		api.Handle(api.CreateBlock, b.block).WithPreview(),
		api.Handle(api.DeleteBlock, b.deleteByID).WithPreview(),
		api.Handle(api.Unblock, b.unblock).WithPreview(),
	}
}

func (b *Blocks) list() []blocklist.View {
	views := []blocklist.View{}
	rules := b.gateway.Snapshot().Rules
	now := time.Now()
	for _, block := range b.gateway.Blocks.All() {
		if !block.Ended(now) {
			views = append(views, *block.View(rules))
		}
	}
	slices.SortStableFunc(views, func(x, y blocklist.View) int { return y.Since.Compare(x.Since) })
	return views
}

// parse reads what an operator wants to block.
func (b *Blocks) parse(rules *request.Rules, dimension, value string) (*blocklist.Block, error) {
	block, err := blocklist.New(rules, dimension, value)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if key, result := b.gateway.Customers.Peek(block.Value, time.Now()); result != customer.Unknown {
		return nil, fmt.Errorf("%w: the value is an API key, and a block would expose it: use key_id=%s, or revoke the key", api.ErrInvalid, key.ID)
	}
	return block, nil
}

func (b *Blocks) block(c *api.Call, x api.NewBlock) (blocklist.View, error) {
	rules, now := b.gateway.Snapshot().Rules, time.Now()
	block, err := b.parse(rules, x.Body.Dimension, x.Body.Value)
	if err != nil {
		return blocklist.View{}, err
	}
	block.Since = now.UTC().Truncate(time.Millisecond)
	block.Until = x.Body.Until.UTC().Truncate(time.Millisecond)
	block.Who, block.Note = c.Write.Who, c.Write.Note
	c.Audit("name", block.ID())
	if conf := b.config.Conf(); block.Hashed() && conf.NamesKey("") == "" && conf.Node.DataDir != "" { // hashes go by the node's secret
		_ = b.config.KeepSecret() // Without it, a restart changes only the displayed hash.
	}
	err = b.config.Annotate(c.Write, "block", "", func(state *control.State) (map[string]string, error) {
		return add(b.in(state), block, rules, now)
	})
	if err != nil {
		return blocklist.View{}, err
	}
	if warning := breadthWarning(block); warning != "" {
		c.Write.Warn(warning)
	}
	b.warnIfUnmatched(c.Write, rules, block, x.Body.Value)
	return *block.View(rules), nil
}

// add returns the values that store a block beside all the others. It replaces a block of the same thing.
func add(all map[string]*blocklist.Block, block *blocklist.Block, rules *request.Rules, now time.Time) (map[string]string, error) {
	values := map[string]string{}
	var replaced *blocklist.Block
	others := 0
	for key, old := range all {
		switch {
		case old.Ended(now):
		case old.Same(block, rules):
			values[key] = ""
			replaced = old
		default:
			others++
		}
	}
	if others >= blocklist.Max {
		return nil, fmt.Errorf("%w: the limit of %d blocks has been reached: remove some, block wider ranges, "+
			"or list addresses under `deny` in the configuration file", api.ErrConflict, others)
	}
	if len(all) >= 2*blocklist.Max { // short blocks come faster than Run removes them
		maps.Copy(values, endedBefore(all, now))
	}
	if replaced != nil && replaced.Digest != "" { // it outlasts a change of the hash key
		block.Digest, block.HashKey = replaced.Digest, ""
	}
	values[blocklist.Prefix+block.ID()] = block.Encode()
	return values, nil
}

// widestNetwork is the prefix length of the largest range that one organization has. A shorter prefix is probably a mistake.
const widestNetwork = 8

// breadthWarning returns a warning if a block shuts out all clients, or a large part of the internet.
func breadthWarning(block *blocklist.Block) string {
	p, isRange := block.Range()
	family := "IPv6"
	if p.Addr().Is4() {
		family = "IPv4"
	}
	switch {
	case isRange && p.Bits() == 0:
		return "this range covers every " + family + " address, so all " + family + " clients get 403"
	case isRange && p.Bits() < widestNetwork:
		return fmt.Sprintf("this range covers 1/%d of all %s addresses, so many unrelated clients may get 403", 1<<p.Bits(), family)
	case block.Dimension == "path" && block.Value == "/*":
		return "this pattern matches every path, so all requests get 403"
	}
	return ""
}

// warnIfUnmatched says when a block names something that no request is likely to have. text is the value as it was written.
func (b *Blocks) warnIfUnmatched(w *api.Write, rules *request.Rules, block *blocklist.Block, text string) {
	i, _ := rules.Lookup(block.Dimension) // parse has found it
	conf := b.config.Conf()
	builtIn := slices.Contains(conf.CallerDimensions(), block.Dimension)
	if rules.Dimensions[i].IsAddress() && !conf.AuthSettings().StrictChecks && b.gateway.Blocks.MissesAddresses(mono.Now()) {
		w.Warn("some recent checks had no `ip` in their metadata, and the block does not apply to such checks: " +
			"send `ip` with every check, and set auth.strict_checks to require it")
	}
	switch {
	case strings.Contains(text, "*") && !blocklist.IsPattern(&rules.Dimensions[i], text):
		w.Warn("patterns work only for paths and hosts, so this block matches the * literally")
	case block.Hashed():
	case rules.Dimensions[i].IsPath():
		if names := conf.RoutesRewritingOnto(block.Value); names != nil {
			w.Warn("the block does not cover requests that the following routes rewrite to this path, unless the rewrite sets `judge` to `new_path`: " +
				printable.List(names, 5))
		}
	case builtIn && block.Dimension == "customer" && b.gateway.Customers.Customer(block.Value) == nil:
		w.Warn("there is no such customer: the block applies only if a token, a certificate or a future customer uses that name")
	case builtIn && block.Dimension == "plan" && !rules.HasPlan(block.Value):
		w.Warn("this gateway's configuration file has no such plan")
	case builtIn && block.Dimension == "key_id" && !b.hasKey(block.Value):
		w.Warn("no API key has this ID, so the block has no effect: use the full, lowercase ID from weir api-keys list")
	case block.Dimension == "route" && !rules.HasRoute(block.Value):
		w.Warn("this gateway's configuration file has no such route, so the block has no effect until a route with that name exists")
	case rules.Dimensions[i].IsMethod() && !slices.Contains(request.KnownMethods, block.Value):
		w.Warn("this is not a common HTTP method, so the block may have no effect: block one method at a time, such as DELETE")
	case block.Dimension == "host" && route.ParseHost(block.Value) != nil:
		w.Warn("this is not a valid host name, so the block has no effect: use one such as api.example.org, without a scheme or path")
	case block.Dimension == "key" && !rules.DefinesKey():
		w.Warn("the `key` dimension exists only in the check API: to block an API key, use key_id")
	}
}

// hasKey reports whether an API key has exactly this ID.
func (b *Blocks) hasKey(id string) bool {
	_, inFile := b.gateway.Customers.FileKey(id)
	_, inStore := stored.KeyIn(b.store.State(), id)
	return (inFile || inStore) && id == strings.ToLower(id)
}

func (b *Blocks) deleteByID(c *api.Call, p api.IDPath) (blocklist.View, error) {
	missing := fmt.Errorf("%w: there is no block %.60q", api.ErrNotFound, p.ID)
	return b.remove(c, missing, func(block *blocklist.Block) bool { return block.ID() == p.ID })
}

func (b *Blocks) unblock(c *api.Call, x api.UnblockCall) (blocklist.View, error) {
	rules := b.gateway.Snapshot().Rules
	wanted, err := b.parse(rules, x.Body.Dimension, x.Body.Value)
	if err != nil { // the dimension may have left the file, or be secret no longer
		return b.remove(c, err, func(block *blocklist.Block) bool {
			return block.Dimension == x.Body.Dimension && block.Shown(rules) == x.Body.Value
		})
	}
	hint := "run weir blocks to list the active blocks"
	wider := b.wider(wanted)
	if wider != nil {
		hint = "it is part of the blocked range " + wider.Shown(rules)
	} else if wider = b.gateway.Blocks.Covering(wanted, rules); wider != nil {
		hint = "the block on " + wider.Shown(rules) + " covers it"
	}
	missing := fmt.Errorf("%w: %s=%s is not blocked individually: %s", api.ErrNotFound, wanted.Dimension, wanted.Value, hint)
	view, err := b.remove(c, missing, func(block *blocklist.Block) bool { return block.Same(wanted, rules) })
	if err == nil && wider != nil {
		c.Write.Warn("the value is still blocked: " + hint)
	}
	return view, err
}

// wider returns a block whose range has all of another's, and more; or nil.
func (b *Blocks) wider(than *blocklist.Block) *blocklist.Block {
	inner, ok := than.Range()
	if !ok {
		return nil
	}
	now := time.Now()
	for _, block := range b.gateway.Blocks.All() {
		if p, ok := block.Range(); ok && p.Bits() < inner.Bits() && p.Contains(inner.Addr()) && !block.Ended(now) {
			return block
		}
	}
	return nil
}

// remove ends the blocks that match, and returns one of them, or else the error missing.
func (b *Blocks) remove(c *api.Call, missing error, match func(*blocklist.Block) bool) (blocklist.View, error) {
	var removed *blocklist.Block
	err := b.config.Annotate(c.Write, "unblock", "", func(state *control.State) (map[string]string, error) {
		values, now := map[string]string{}, time.Now()
		removed = nil
		for key, block := range b.in(state) {
			if !block.Ended(now) && match(block) {
				values[key], removed = "", cmp.Or(removed, block)
			}
		}
		if removed == nil {
			return nil, missing
		}
		return values, nil
	})
	if err != nil {
		return blocklist.View{}, err
	}
	c.Audit("name", removed.ID())
	return *removed.View(b.gateway.Snapshot().Rules), nil
}
