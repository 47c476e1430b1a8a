package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// This file finds the configuration of envoyproxy/ratelimit in YAML streams and Kubernetes manifests.

// ratelimitDocuments collects the documents to import, and a note for everything else.
type ratelimitDocuments struct {
	documents     []ratelimitDocument
	faults, notes Faults
}

type ratelimitDocument struct {
	file string // for messages
	root *yaml.Node
}

func (found *ratelimitDocuments) note(file string, n *yaml.Node, format string, args ...any) {
	at := placeOf(n)
	found.notes = append(found.notes, Fault{File: file, Line: at.line, Col: at.col, Message: fmt.Sprintf(format, args...)})
}

func (found *ratelimitDocuments) addFile(f Source) {
	roots, faults := readDocuments(f.Name, f.Text)
	found.faults = append(found.faults, faults...)
	if len(roots) == 0 && len(faults) == 0 {
		found.notes = append(found.notes, Fault{File: f.Name, Message: "the file was skipped: it is empty"})
	}
	found.addStream(f.Name, roots)
}

func (found *ratelimitDocuments) addStream(file string, roots []*yaml.Node) {
	for i, root := range roots {
		if lookup(root, "apiVersion", 0) != nil {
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
	name := strings.TrimSpace(kind + " " + scalarAt(lookup(object, "metadata", 0), "name"))
	if items := follow(lookup(object, "items", 0)); items != nil && strings.HasSuffix(kind, "List") {
		for _, item := range items.Content {
			found.addObject(file, item)
		}
		return
	}
	if kind != "ConfigMap" && (kind != "" || lookup(object, "data", 0) == nil) { // the items of a ConfigMapList have no kind
		found.note(file, object, "the object %s was skipped: only the data of a ConfigMap is imported", quote(name))
		return
	}
	if binary := lookup(object, "binaryData", 0); binary != nil {
		found.note(file, binary, "the binaryData of %s was skipped: decode it, and import the files", quote(name))
	}
	data := follow(lookup(object, "data", 0))
	if data == nil || data.Kind != yaml.MappingNode || len(data.Content) == 0 {
		found.note(file, object, "the object %s was skipped: it has no data", quote(name))
		return
	}
	for i := 0; i+1 < len(data.Content); i += 2 {
		key, value := data.Content[i], follow(data.Content[i+1])
		inner := fmt.Sprintf("%s (%s): %s", file, name, key.Value)
		if value == nil || !found.addEntry(inner, value.Value) {
			found.note(file, key, "%s in %s was skipped: it has no ratelimit descriptors", quote(key.Value), quote(name))
		}
	}
}

var descriptorsKey = regexp.MustCompile(`(?m)^descriptors *:`)

// addEntry adds a ConfigMap's entry. It reports false for the file of another program.
func (found *ratelimitDocuments) addEntry(file, text string) bool {
	roots, faults := readDocuments(file, []byte(text))
	if len(faults) > 0 && descriptorsKey.MatchString(text) {
		found.faults = append(found.faults, faults...)
		return true
	}
	if len(roots) == 0 || lookup(roots[0], "descriptors", 0) == nil {
		return false
	}
	found.addStream(file, roots)
	return true
}

func scalarAt(mapping *yaml.Node, key string) string {
	if n := follow(lookup(mapping, key, 0)); n != nil {
		return n.Value
	}
	return ""
}

// readDocuments returns the documents of a YAML stream that are not empty.
func readDocuments(file string, data []byte) ([]*yaml.Node, Faults) {
	faults := &faultList{file: file}
	data, ok := plainText(data, faults)
	if !ok {
		return nil, faults.list
	}
	if json.Valid(data) && utf8.Valid(data) {
		return []*yaml.Node{(&jsonReader{data, start}).next()}, nil
	}
	if !checkBytes(data, faults) {
		return nil, faults.list
	}
	faults.lines = countLines(data)
	var roots []*yaml.Node
	for dec := yaml.NewDecoder(bytes.NewReader(data)); ; {
		doc, err := decodeNext(dec)
		switch {
		case errors.Is(err, io.EOF):
			return roots, nil
		case err != nil && bytes.Contains(data, []byte("{{")):
			faults.add(placeAt(data, bytes.Index(data, []byte("{{"))), "", "this looks like a template: render it first, for example with helm template")
			fallthrough
		case err != nil:
			addSyntax(data, err, faults)
			return nil, faults.list
		case len(doc.Content) == 0 || isNull(doc.Content[0]):
		case !checkExpansion(doc.Content[0], faults):
			return nil, faults.list
		default:
			roots = append(roots, doc.Content[0])
		}
	}
}

// otherKind completes a message with what a document is instead, if its keys tell that.
func otherKind(root *yaml.Node) string {
	for _, kind := range []struct{ key, name string }{
		{"static_resources", "an Envoy configuration"},
		{"_format_version", "a Kong configuration"},
		{"listeners", "a weir configuration"},
		{"services", "a Compose file"},
	} {
		if lookup(root, kind.key, 0) != nil {
			return ": it looks like " + kind.name
		}
	}
	return ""
}

// yaml11Bool translates the booleans of YAML 1.1, which ratelimit's parser reads.
func yaml11Bool(text string) string {
	switch strings.ToLower(text) {
	case "y", "yes", "on":
		return "true"
	case "n", "no", "off":
		return "false"
	}
	return text
}
