package api

import (
	"errors"
	"net/http"
	"net/url"
)

// The collections of stored items.
var (
	Policies = collection[Policy](itemKind{noun: "policy", plural: "policies", label: "policy", labels: "policies", configType: "Policy"})
	Switches = collection[Switch](itemKind{
		noun: "switch", plural: "switches", label: "feature flag", labels: "feature flags", configType: "Switch", perCaller: true,
	})
)

// itemKind describes a kind of stored item.
type itemKind struct {
	noun, plural  string // in the audit log and in paths
	label, labels string // in summaries
	configType    string // the type of package config that has its keys
	perCaller     bool   // a read evaluates it for a caller's dimension values
}

// Collection is the endpoints of one kind of stored item.
type Collection[Item any] struct {
	List   Endpoint[ItemsQuery, []Item]
	Create Endpoint[ItemText, Item]
	Get    Endpoint[ItemQuery, Item]
	Put    Endpoint[ItemUpdate, Item]
	Delete Endpoint[ItemPath, None]

	noun string
}

// ItemsQuery reads a collection.
type ItemsQuery struct {
	Dimensions url.Values `query:"*" doc:"The dimension values of the client to evaluate feature flags for, each sent as NAME=VALUE."`
}

// ItemQuery reads an item.
type ItemQuery struct {
	ItemsQuery
	Name string `path:"name" doc:"The name of the policy or feature flag."`
}

// ItemText is an item's text. It goes unchanged to the configuration decoder, so that errors have lines and columns.
type ItemText struct {
	Body []byte `body:"text" doc:"The definition in JSON or YAML, with the same keys as in the configuration file."`
}

// ItemPath names the item that a write is about.
type ItemPath struct {
	Condition
	Name string `path:"name" doc:"The name of the policy or feature flag."`
}

// ItemUpdate creates or replaces an item. The text may omit the name.
type ItemUpdate struct {
	ItemPath
	ItemText
}

var etagHeaders = map[string]string{
	"ETag":         "The resource's version, for use in If-Match.",
	revisionHeader: revisionHeaders[revisionHeader],
}

func collection[Item any](kind itemKind) Collection[Item] {
	noun := kind.noun
	all := " /api/v1/" + kind.plural
	one := all + "/{name}"
	media := append([]string{mediaJSON}, yamlMedia...) // JSON is YAML too, so one decoder takes both
	return Collection[Item]{
		noun: noun,
		List: endpoint[ItemsQuery, []Item](Spec{
			Pattern:      "GET" + all,
			Role:         Viewer,
			Summary:      "List the " + kind.labels,
			Headers:      revisionHeaders,
			Lenient:      true,
			noDimensions: !kind.perCaller,
		}),
		Create: endpoint[ItemText, Item](Spec{
			Pattern:    "POST" + all,
			Role:       Admin,
			Summary:    "Create a " + kind.label,
			Audit:      "create " + noun,
			Stores:     true,
			Statuses:   []int{http.StatusCreated},
			Headers:    etagHeaders,
			Media:      media,
			configType: kind.configType,
		}),
		Get: endpoint[ItemQuery, Item](Spec{
			Pattern:      "GET" + one,
			Role:         Viewer,
			Summary:      "Show a " + kind.label,
			Statuses:     []int{http.StatusOK, http.StatusNotModified},
			Headers:      etagHeaders,
			Lenient:      true,
			noDimensions: !kind.perCaller,
		}),
		Put: endpoint[ItemUpdate, Item](Spec{
			Pattern:    "PUT" + one,
			Role:       Admin,
			Summary:    "Create or replace a " + kind.label,
			Audit:      "put " + noun,
			Stores:     true,
			Statuses:   []int{http.StatusOK, http.StatusCreated},
			Headers:    etagHeaders,
			Media:      media,
			configType: kind.configType,
		}),
		Delete: endpoint[ItemPath, None](Spec{
			Pattern: "DELETE" + one,
			Role:    Admin,
			Summary: "Delete a " + kind.label,
			Audit:   "delete " + noun,
			Stores:  true,
		}),
	}
}

// Items serves a collection for one request. An ETag is unquoted, and never "*" or empty.
type Items[Item any] interface {
	List() []Item
	Get(name string) (item Item, etag string, err error)
	// Create adds an item. If the name is taken, it returns the name and ErrConflict before any other error.
	Create(w *Write, body []byte) (name string, item Item, etag string, err error)
	Put(w *Write, name string, body []byte) (created bool, item Item, etag string, err error)
	Delete(w *Write, name string) error
}

// ItemSource is where a collection's routes find its items.
type ItemSource[Item any] struct {
	// Open returns the items as a caller with those dimension values sees them. Any error gives 400.
	Open     func(dimensions map[string]string) (Items[Item], error)
	Revision func() uint64
	// ForReader returns the items as a caller who is no admin may see them. If it is nil, that caller sees the same.
	ForReader func(Items[Item]) Items[Item]
	Volatile  bool // an item can change while its ETag stays, so a read is never answered with 304
}

// Routes returns the collection's routes.
func (e Collection[Item]) Routes(source ItemSource[Item]) []Route {
	h := itemHandlers[Item]{source, e.noun, e.List.Path() + "/"}
	return []Route{
		Handle(e.List, h.list),
		Handle(e.Create, h.create),
		Handle(e.Get, h.get),
		Handle(e.Put, h.put),
		Do(e.Delete, h.delete),
	}
}

type itemHandlers[Item any] struct {
	ItemSource[Item]
	noun, path string
}

func (h itemHandlers[Item]) open(c *Call, query url.Values) (Items[Item], error) {
	dimensions := map[string]string{}
	for name := range query {
		dimensions[name] = query.Get(name)
	}
	items, err := h.Open(dimensions)
	if err != nil {
		return nil, BadRequest(err.Error())
	}
	if c.who.Role < Admin && h.ForReader != nil {
		return h.ForReader(items), nil
	}
	return items, nil
}

// openToWrite also reads If-Match.
func (h itemHandlers[Item]) openToWrite(c *Call, name string) (Items[Item], error) {
	c.Audit(h.noun, name)
	items, err := h.open(c, nil)
	if err != nil {
		return nil, err
	}
	return items, c.Require(func() string {
		_, etag, _ := items.Get(name)
		return etag
	})
}

func (h itemHandlers[Item]) list(c *Call, q ItemsQuery) ([]Item, error) {
	items, err := h.open(c, q.Dimensions)
	if err != nil {
		return nil, err
	}
	c.SetRevision(h.Revision())
	return items.List(), nil
}

func (h itemHandlers[Item]) get(c *Call, q ItemQuery) (item Item, err error) {
	items, err := h.open(c, q.Dimensions)
	if err != nil {
		return item, err
	}
	item, etag, err := items.Get(q.Name)
	c.setETag(etag, err)
	if !h.Volatile {
		c.checkModified(etag)
	}
	return item, err
}

// create also gives a Location with 409, so that the client knows where to PUT its text.
func (h itemHandlers[Item]) create(c *Call, x ItemText) (item Item, err error) {
	items, err := h.open(c, nil)
	if err != nil {
		return item, err
	}
	name, item, etag, err := items.Create(c.Write, x.Body)
	c.Audit(h.noun, name, "etag", etag)
	c.setETag(etag, err)
	if name != "" && (err == nil || errors.Is(err, ErrConflict)) {
		c.Header().Set("Location", h.path+url.PathEscape(name))
	}
	return item, err
}

func (h itemHandlers[Item]) put(c *Call, x ItemUpdate) (item Item, err error) {
	items, err := h.openToWrite(c, x.Name)
	if err != nil {
		return item, err
	}
	created, item, etag, err := items.Put(c.Write, x.Name, x.Body)
	c.Audit("created", created, "etag", etag)
	c.setETag(etag, err)
	if created {
		c.status = http.StatusCreated
		c.Header().Set("Location", h.path+url.PathEscape(x.Name))
	}
	return item, err
}

func (h itemHandlers[Item]) delete(c *Call, x ItemPath) error {
	items, err := h.openToWrite(c, x.Name)
	if err != nil {
		return err
	}
	return items.Delete(c.Write, x.Name)
}
