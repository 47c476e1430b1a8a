package config

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/config/fileglob"
	"weir/internal/files/filewatch"
)

// Inputs records the files that one load has read, or has failed to read. Positions and renewals of secrets
// use the record instead of the disk. It does not change after the load.
type Inputs struct {
	main     string                     // the path of the main file
	mainText []byte                     // set by Source, for Config.HideVariables
	searches map[string]fileglob.Result // by pattern
	files    map[string]inputFile       // by path
	lists    map[string]string          // where address lists were found, by their path as it is written
	included map[string]includedFile    // content of the included files that have any, by path
	bodies   map[string]filewatch.Stamp // files of fixed responses, by path
	named    map[string]filewatch.Stamp // see NamedPaths

	needsKept bool // whether the files on disk are invalid without the kept ones

	forReview bool // If it is set, relative paths start at the main file's directory, and are recorded without it.

	withoutDisk bool // If it is set, every search and read fails. It requires forReview.
}

var errWithoutDisk = errors.New("this configuration cannot read other files: write their content here")

type inputFile struct {
	text    []byte
	problem string
}

// includedFile is the content that a configuration has from one included file.
type includedFile struct {
	text   []byte
	isKept bool              // whether the file is deleted or empty, and text is its last content
	moved  map[itemName]bool // items of a kept text that other files have taken over
}

func newInputs(main string) *Inputs {
	return &Inputs{
		main:     main,
		searches: map[string]fileglob.Result{},
		files:    map[string]inputFile{},
		lists:    map[string]string{},
		included: map[string]includedFile{},
		bodies:   map[string]filewatch.Stamp{},
		named:    map[string]filewatch.Stamp{},
	}
}

func (in *Inputs) clone() *Inputs {
	copied := *in
	copied.searches = maps.Clone(in.searches)
	copied.files = maps.Clone(in.files)
	copied.lists = maps.Clone(in.lists)
	copied.included = maps.Clone(in.included)
	copied.bodies = maps.Clone(in.bodies)
	copied.named = maps.Clone(in.named)
	return &copied
}

// onDisk returns where to read the file that is recorded as path.
func (in *Inputs) onDisk(path string) string {
	if !in.forReview || filepath.IsAbs(path) {
		return path
	}
	dir, _ := filepath.Split(in.main)
	return dir + path
}

// Inputs returns what c was read from, besides its main file.
func (c *Config) Inputs() *Inputs { return c.source.inputs }

// Paths returns the sorted files and directories to watch. It includes files that have appeared since the load.
func (in *Inputs) Paths() []string {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(in.files)), maps.Keys(in.bodies))
	for pattern := range in.searches {
		found := in.searchDisk(pattern)
		paths = slices.Concat(paths, found.Dirs, found.Files)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Changed reports whether an included file, address list or fixed response has appeared, changed or gone since the load.
func (in *Inputs) Changed() bool {
	for pattern, was := range in.searches {
		if now := in.searchDisk(pattern); !slices.Equal(now.Files, was.Files) || (now.Err == nil) != (was.Err == nil) {
			return true
		}
	}
	for path, was := range in.files {
		if text, problem := readBounded(path, maxFile); problem != was.problem || !bytes.Equal(text, was.text) {
			return true
		}
	}
	for path, was := range in.bodies {
		// A program that writes to the file has emptied it, but may need a while for the new content.
		if now := filewatch.StampOf(path); now != was && !now.IsEmpty() {
			return true
		}
	}
	return false
}

// searchDisk returns what a pattern matches now, without the main file.
func (in *Inputs) searchDisk(pattern string) fileglob.Result {
	dir, name := filepath.Split(in.main)
	found := fileglob.Find(dir, pattern)
	main, _ := os.Stat(in.main) // a text from standard input has no file
	found.Files = slices.DeleteFunc(found.Files, func(path string) bool {
		if filepath.Base(path) != name {
			return false
		}
		info, err := os.Stat(path)
		return err == nil && os.SameFile(info, main)
	})
	if in.forReview && !filepath.IsAbs(pattern) {
		for i, path := range found.Files {
			found.Files[i] = strings.TrimPrefix(path, dir)
		}
	}
	return found
}

func (in *Inputs) search(pattern string) fileglob.Result {
	if in.withoutDisk {
		return fileglob.Result{Err: errWithoutDisk}
	}
	if _, known := in.searches[pattern]; !known {
		in.searches[pattern] = in.searchDisk(pattern)
	}
	return in.searches[pattern]
}

func (in *Inputs) read(path string) inputFile {
	if in.withoutDisk {
		return inputFile{problem: errWithoutDisk.Error()}
	}
	f, known := in.files[path]
	if !known {
		f.text, f.problem = readBounded(in.onDisk(path), maxFile)
		in.files[path] = f
	}
	return f
}

// findList returns where an address list is, by the rule for all input files.
func (in *Inputs) findList(written string) string {
	if path, known := in.lists[written]; known {
		return path
	}
	dir, _ := filepath.Split(in.main)
	if in.forReview {
		dir = "" // The search then keeps the path as it is written.
	}
	path, problem := (&document{dir: dir, written: map[string]string{}}).searchFile(written)
	if problem != "" {
		in.read(written) // it may appear in either place
		path = dir + written
	}
	in.lists[written] = path
	return path
}
