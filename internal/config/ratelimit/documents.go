package ratelimit

import (
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/config"
	"weir/internal/config/faulttext"
	"weir/internal/config/yamltree"
)

// This file finds the configuration of envoyproxy/ratelimit in YAML streams and Kubernetes manifests.

// ratelimitDocuments collects the documents to import, and a note for everything else.
type ratelimitDocuments struct {
	documents     []ratelimitDocument
	faults, notes config.Faults
}

type ratelimitDocument struct {
	file string // for messages
	root *yaml.Node
}

func (found *ratelimitDocuments) note(file string, n *yaml.Node, format string, args ...any) {
	at := yamltree.PlaceOf(n)
	found.notes = append(found.notes, config.Fault{File: file, Line: at.Line, Col: at.Col, Message: fmt.Sprintf(format, args...)})
}

func (found *ratelimitDocuments) addFile(f config.Source) {
	roots, faults := config.ReadDocuments(f.Name, f.Text)
	found.faults = append(found.faults, faults...)
	if len(roots) == 0 && len(faults) == 0 {
		found.notes = append(found.notes, config.Fault{File: f.Name, Message: "the file was skipped: it is empty"})
	}
	found.addStream(f.Name, roots)
}

func (found *ratelimitDocuments) addStream(file string, roots []*yaml.Node) {
	for i, root := range roots {
		if yamltree.Lookup(root, "apiVersion") != nil {
			found.addObject(file, root)
			continue
		}
		if i > 0 {
			found.note(file, root, "this document is imported too, although ratelimit reads only the first document in a file")
		}
		found.documents = append(found.documents, ratelimitDocument{file, root})
	}
}

// addObject adds the files of a ConfigMap, or of those in a list as kubectl prints it.
func (found *ratelimitDocuments) addObject(file string, object *yaml.Node) {
	kind := scalarAt(object, "kind")
	name := strings.TrimSpace(kind + " " + scalarAt(yamltree.Lookup(object, "metadata"), "name"))
	if items := yamltree.Follow(yamltree.Lookup(object, "items")); items != nil && strings.HasSuffix(kind, "List") {
		for _, item := range items.Content {
			found.addObject(file, item)
		}
		return
	}
	if kind != "ConfigMap" && (kind != "" || yamltree.Lookup(object, "data") == nil) { // the items of a ConfigMapList have no kind
		found.note(file, object, "the object %s was skipped: only the data of a ConfigMap is imported", faulttext.Quote(name))
		return
	}
	if binary := yamltree.Lookup(object, "binaryData"); binary != nil {
		found.note(file, binary, "the binaryData of %s was skipped: decode it, and import the files", faulttext.Quote(name))
	}
	data := yamltree.Follow(yamltree.Lookup(object, "data"))
	if data == nil || data.Kind != yaml.MappingNode || len(data.Content) == 0 {
		found.note(file, object, "the object %s was skipped: it has no data", faulttext.Quote(name))
		return
	}
	for i := 0; i+1 < len(data.Content); i += 2 {
		key, value := data.Content[i], yamltree.Follow(data.Content[i+1])
		inner := fmt.Sprintf("%s (%s): %s", file, name, key.Value)
		if value == nil || !found.addEntry(inner, value.Value) {
			found.note(file, key, "%s in %s was skipped: it has no ratelimit descriptors", faulttext.Quote(key.Value), faulttext.Quote(name))
		}
	}
}

var descriptorsKey = regexp.MustCompile(`(?m)^descriptors *:`)

// addEntry adds a ConfigMap's entry. It reports false for the file of another program.
func (found *ratelimitDocuments) addEntry(file, text string) bool {
	roots, faults := config.ReadDocuments(file, []byte(text))
	if len(faults) > 0 && descriptorsKey.MatchString(text) {
		found.faults = append(found.faults, faults...)
		return true
	}
	if len(roots) == 0 || yamltree.Lookup(roots[0], "descriptors") == nil {
		return false
	}
	found.addStream(file, roots)
	return true
}

func scalarAt(mapping *yaml.Node, key string) string {
	if n := yamltree.Follow(yamltree.Lookup(mapping, key)); n != nil {
		return n.Value
	}
	return ""
}

// otherKind completes a message with what a document is instead, if its keys tell that.
func otherKind(root *yaml.Node) string {
	for _, kind := range []struct{ key, name string }{
		{"static_resources", "an Envoy configuration"},
		{"_format_version", "a Kong configuration"},
		{"listeners", "a weir configuration"},
		{"services", "a Compose file"},
	} {
		if yamltree.Lookup(root, kind.key) != nil {
			return ": it looks like " + kind.name
		}
	}
	return ""
}
