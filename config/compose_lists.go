package config

import (
	"fmt"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/config/internal/yamltree"
	"weir/internal/iprange"
)

// listPrefix marks an item of allow or deny that names a file of addresses.
const listPrefix = "file:"

// listReader replaces such items with the addresses in their files.
type listReader struct {
	*composer
	parsed map[string]*yaml.Node // by file; nil after a fault
}

func (c *composer) readAddressLists(root *yaml.Node) *yaml.Node {
	r := listReader{composer: c, parsed: map[string]*yaml.Node{}}
	for _, section := range []string{"listeners", "routes"} {
		root = withEachItem(root, section, func(i int, owner *yaml.Node) *yaml.Node {
			for _, key := range []string{"allow", "deny"} {
				if list := valueAt(owner, key); list != nil && list.Kind == yaml.SequenceNode {
					owner = withPair(owner, key, r.expand(list, fmt.Sprintf("%s[%d].%s", section, i, key)))
				}
			}
			return owner
		})
	}
	return root
}

func (r listReader) expand(list *yaml.Node, path string) *yaml.Node {
	denies := strings.HasSuffix(path, ".deny")
	var items []*yaml.Node
	for _, item := range list.Content {
		n := yamltree.Follow(item)
		if !strings.HasPrefix(n.Value, listPrefix) || r.isOnlyOnGateways(n.Value) {
			items = append(items, item)
			continue
		}
		text, ok := r.text(n, path)
		if !ok {
			continue
		}
		file := r.inputs.findList(strings.TrimPrefix(text, listPrefix))
		if denies {
			r.denyFiles[file] = true
		}
		addresses, known := r.parsed[file]
		if !known {
			addresses = r.parse(file, n, path)
			r.parsed[file] = addresses
		}
		switch {
		case addresses == nil || !r.admit(addresses, n, path):
		case len(addresses.Content) > 0:
			items = append(items, addresses.Content...)
		case !denies:
			r.fault(n, path, "the file %s contains no addresses: add one, or remove the file from the list", file)
		default: // A deny file may be empty, although the key may not.
			r.emptyDenies[path] = true
		}
	}
	return withContent(list, items)
}

// isOnlyOnGateways reports whether a review must do without a list, because its path is unknown, or is absolute and missing.
func (r listReader) isOnlyOnGateways(item string) bool {
	if !r.inputs.forReview {
		return false
	}
	file, problem := expand(strings.TrimPrefix(item, listPrefix), r.env, "")
	return problem != "" || filepath.IsAbs(file) && r.inputs.read(file).problem != ""
}

// parse returns the addresses of the file that node n names, as a list. Messages don't quote the file, which may be the wrong one
// and hold secrets.
func (r listReader) parse(file string, n *yaml.Node, path string) *yaml.Node {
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
	if strings.TrimSpace(string(text)) == "" {
		r.fault(n, path, "the file %s is empty: list one address or range per line", file)
		return nil
	}
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for i, line := range strings.Split(string(text), "\n") {
		if comment := strings.IndexAny(line, "#;"); comment >= 0 {
			line = line[:comment]
		}
		address := &yaml.Node{Kind: yaml.ScalarNode, Value: strings.TrimSpace(line), Line: offset + i + 1}
		if address.Value == "" {
			continue
		}
		if prefix, err := iprange.Parse(address.Value); !prefix.IsValid() {
			r.fault(address, path, "this line is not a valid address or range: use one such as 203.0.113.7 or 2001:db8::/32")
		} else if err != nil {
			r.fault(address, path, "%v", err)
		}
		list.Content = append(list.Content, address)
	}
	return list
}
