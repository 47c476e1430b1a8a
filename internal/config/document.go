package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/addrlist"
	"weir/internal/config/exposure"
	"weir/internal/config/routeset"
	"weir/internal/config/yamltree"
	"weir/internal/files/textfile"
)

// document is the text a Config came from.
type document struct {
	name string
	dir  string // of the file, with a trailing separator; empty for the working directory
	text []byte
	env  func(string) (string, bool)
	once sync.Once // fills root, for Pos
	root *yaml.Node

	composition
	addressLists *addrlist.Lists

	expanded map[string]string // text of the file by what variables made of it
	written  map[string]string // paths as the file has them, by where they were found

	substitutions map[string][]Substitution // by top-level key

	// A renewal of secrets takes the other input files as they were, so that none can hold it up.
	renewal  bool
	found    map[string]string // where input files are, by their path as the file has it
	bodies   map[string]string // of fixed responses, by where they were found
	tlsFiles []TLSFile

	secrets   map[string]SecretFile // by key
	auto      map[string]bool       // paths of the keys that are written as auto
	overrides map[string]override   // by key
	ignored   []string              // variables that name a key but do not override it, each with the reason

	dataHome        dataHome
	relativeDataDir string // node.data_dir as the file has it, if it lies in dataHome
	infersPayer     bool   // whether usage.by has its default in a file without plans

	plainShutdown Duration // default of shutdown_timeout before the routes raised it, or 0 if the key is set

	otel   otelNotes
	review *Review // It is nil unless the configuration was loaded for a review.

	// For warnings, by the path of the key.
	untrimmed   map[string]Secret // as saved, if they lost more than a file's final newline
	emptyGuards map[string]string // the warning for each of them
	omissions   map[string]string // the warning for each section that lacks a key
	weakHashes  map[string]string // the warning about each password file that has some

	// Each status asks for the warnings, and these are costly to find.
	routesOnce    sync.Once
	routes        *routeset.Set
	exposuresOnce sync.Once
	exposures     []exposure.Exposure
	warnings      WarningCache
}

// override is a value from a flag or a variable.
type override struct {
	from string // --node.name or WEIR_NODE_NAME
	text string // as the file would spell it
}

// locate finds a path in the text. The first call parses the text again, so that the tree takes no memory otherwise.
func (s *document) locate(path string) (n *yaml.Node, given bool) {
	s.once.Do(func() {
		p := &parser{name: s.name, env: s.env}
		p.inputs = s.inputs.clone()
		_ = p.read(s.text) // it has passed before
		s.root = p.root
	})
	n, given = yamltree.Locate(s.root, path)
	return n, given && !s.auto[path]
}

// place returns where the value at path is in the tree, or its nearest ancestor.
func (s *document) place(path string) yamltree.Place {
	n, _ := s.locate(path)
	return yamltree.PlaceOf(n)
}

// findFile returns where an input file is: at path as seen from the working directory, or else beside the configuration.
// problem is set if it is in neither place, or path is PEM text; all other trouble is left to the code that reads the file.
func (s *document) findFile(path string) (found, problem string) {
	if found, known := s.found[path]; known {
		return found, ""
	}
	s.noteNamed(path)
	if path != "" && !filepath.IsAbs(path) {
		s.noteNamed(s.dir + path)
	}
	found, problem = s.searchFile(path)
	if problem == "" {
		s.found[path] = found
	}
	return found, problem
}

func (s *document) searchFile(path string) (found, problem string) {
	if strings.Contains(path, "-----BEGIN") { // it may be a private key, so no message may quote it
		return path, "expected a file path, but found PEM data: save it to a file and use that path"
	}
	if path == "" || filepath.IsAbs(path) || s.dir == "" {
		return path, ""
	}
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		return path, ""
	}
	beside := s.dir + path // filepath.Join would resolve ".." wrongly if dir is a symbolic link
	if _, err := os.Stat(beside); !os.IsNotExist(err) {
		s.written[beside] = path
		return beside, ""
	}
	if os.IsNotExist(err) {
		return path, fmt.Sprintf("the file %s was not found in the working directory or in %s", path, s.dir)
	}
	return path, ""
}

// responseBody returns the file of a fixed response. It reads path, unless the content is known already.
func (s *document) responseBody(path string) (body, problem string) {
	if body, known := s.bodies[path]; known {
		return body, ""
	}
	s.note(s.inputs.bodies, path)
	data, problem := readBounded(path, maxRespond)
	if problem == "" {
		s.bodies[path] = string(data)
	}
	return s.bodies[path], problem
}

// renew takes over the input files that previous has read.
func (s *document) renew(previous *document) {
	s.renewal = true
	s.tlsFiles = previous.tlsFiles
	maps.Copy(s.found, previous.found)
	maps.Copy(s.written, previous.written)
	maps.Copy(s.bodies, previous.bodies)
}

// readBounded reads a regular file of at most limit bytes. It returns what is wrong, or "".
func readBounded(path string, limit int64) ([]byte, string) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fileProblem(path, err)
	}
	if info.IsDir() {
		return nil, fmt.Sprintf("%s is a directory: use the path of a file", path)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Sprintf("%s is not a regular file", path)
	}
	data, err := textfile.ReadFile(path, limit)
	if errors.Is(err, textfile.ErrTooLarge) {
		return nil, fmt.Sprintf("the file %s is larger than %s", path, Size(limit))
	}
	if err != nil {
		return nil, fileProblem(path, err)
	}
	return data, ""
}

func fileProblem(path string, err error) string {
	switch {
	case os.IsNotExist(err):
		return fmt.Sprintf("the file %s does not exist", path)
	case os.IsPermission(err):
		return fmt.Sprintf("the file %s is not readable by this user: check its owner and permissions", path)
	}
	return fmt.Sprintf("the file %s cannot be read: %v", path, err)
}
