package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/addrlist"
	"weir/internal/config/yamltree"
)

// listReader reads the files that allow, deny and trusted_proxies name. Their addresses stay out of the tree, so that each file
// is held once. See expandAddressLists.
type listReader struct {
	*composer
	parsed map[string]*addrlist.File // by path; nil after a fault
}

func (c *composer) readAddressLists(root *yaml.Node) {
	r := listReader{composer: c, parsed: map[string]*addrlist.File{}}
	r.read(valueAt(root, "trusted_proxies"), "trusted_proxies")
	for _, section := range []string{"listeners", "routes"} {
		owners := valueAt(root, section)
		if owners == nil || owners.Kind != yaml.SequenceNode {
			continue
		}
		for i, owner := range owners.Content {
			for _, key := range []string{"allow", "deny"} {
				if list := valueAt(owner, key); list != nil {
					r.read(list, fmt.Sprintf("%s[%d].%s", section, i, key))
				}
			}
		}
	}
}

// read reads the files of one list, which may be nil.
func (r listReader) read(list *yaml.Node, path string) {
	if list == nil || list.Kind != yaml.SequenceNode {
		return
	}
	for _, item := range list.Content {
		n := yamltree.Follow(item)
		if !strings.HasPrefix(n.Value, addrlist.Prefix) || r.isOnlyOnGateways(n.Value) {
			continue
		}
		text, ok := r.text(n, path)
		if !ok {
			continue
		}
		file := r.inputs.findList(strings.TrimPrefix(text, addrlist.Prefix))
		if _, known := r.parsed[file]; !known {
			r.parsed[file] = r.parse(file, n, path)
		}
		r.addressFiles[text] = r.parsed[file]
	}
}

// isOnlyOnGateways reports whether a review must do without a list, because its path is unknown, or is absolute and missing.
func (r listReader) isOnlyOnGateways(item string) bool {
	if !r.inputs.forReview {
		return false
	}
	file, problem := expand(strings.TrimPrefix(item, addrlist.Prefix), r.env, "")
	return problem != "" || filepath.IsAbs(file) && r.inputs.read(file).problem != ""
}

// parse returns the file that node n names, or nil after a fault.
func (r listReader) parse(file string, n *yaml.Node, path string) *addrlist.File {
	saved, offset, ok := r.open(file, n, path)
	if !ok {
		return nil
	}
	var reader yamltree.Reader
	text, ok := reader.PlainText(saved)
	if !ok {
		faults := &faultList{file: file}
		faults.addProblems(&reader)
		r.faults.list = append(r.faults.list, faults.list...)
		return nil
	}
	parsed, problem := addrlist.Parse(file, string(text))
	if problem != nil {
		r.faults.add(yamltree.Place{Line: offset + problem.Line, Col: 1}, path, "%s", problem.Message)
	}
	return parsed
}

// expandAddressLists replaces each item that names a file with the file's addresses. It follows the checks, so that their
// faults point to the items as they are written.
func expandAddressLists(c *Config, root *yaml.Node, faults *faultList) {
	lists := addrlist.NewLists(c.source.addressFiles)
	c.source.addressLists = lists
	var isFull bool
	withFiles := func(path string, items *[]string, asPrefixes bool) *[]string {
		if items == nil || isFull {
			return items
		}
		list, err := lists.Add(path, *items, asPrefixes)
		if err != nil {
			isFull = true
			n, _ := yamltree.Locate(root, path)
			faults.add(yamltree.PlaceOf(n), path, "%v", err)
		}
		if list == nil {
			return items
		}
		c.source.review.moveReferences(path, len(*items), list.Index)
		return list.Addresses
	}
	c.TrustedProxies = *withFiles("trusted_proxies", &c.TrustedProxies, true)
	for i := range c.Listeners {
		l := &c.Listeners[i]
		l.Allow = withFiles(fmt.Sprintf("listeners[%d].allow", i), l.Allow, false)
		l.Deny = withFiles(fmt.Sprintf("listeners[%d].deny", i), l.Deny, false)
	}
	for i := range c.Routes {
		r := &c.Routes[i]
		r.Allow = withFiles(fmt.Sprintf("routes[%d].allow", i), r.Allow, false)
		r.Deny = withFiles(fmt.Sprintf("routes[%d].deny", i), r.Deny, false)
	}
}
