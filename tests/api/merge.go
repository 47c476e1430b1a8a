package main

import (
	"fmt"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// Prefixes of merged names. go/types takes a name as exported if its first letter is upper case.
const (
	publicPrefix  = "Public·"
	privatePrefix = "private·"
	mergedPath    = "merged·"
)

// module holds the declarations of all packages of a module in one package.
//
// apidiff follows an alias only within a package. Across packages it compares types by name. It would report a type
// that moved and left an alias, and miss a field removed from an internal type that callers can reach.
// In one package it gets both right.
type module struct{ merged *types.Package }

// merge moves the declarations of packages into a module. The packages are unusable afterwards.
func merge(packages []*types.Package) (*module, error) {
	merged := types.NewPackage(mergedPath, "merged")
	paths := map[string]string{}
	for _, pkg := range packages {
		short := withoutFolders(pkg.Path())
		if other, taken := paths[short]; taken {
			return nil, fmt.Errorf("%s and %s have the same name: rename one", other, pkg.Path())
		}
		paths[short] = pkg.Path()

		importable := pkg.Name() != "main" && !isInternal(pkg.Path())
		for _, name := range pkg.Scope().Names() {
			prefix := privatePrefix
			if importable && token.IsExported(name) {
				prefix = publicPrefix
			}
			merged.Scope().Insert(move(pkg.Scope().Lookup(name), merged, prefix+short+"."+name))
		}
	}
	return &module{merged: merged}, nil
}

// withoutFolders shortens m/internal/a/b to m/internal/b. No caller can import such a package, so moving it breaks nothing.
func withoutFolders(importPath string) string {
	root, rest, _ := strings.Cut(importPath, "/")
	if strings.HasPrefix(rest, "internal/") {
		return path.Join(root, "internal", path.Base(rest))
	}
	return importPath
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// move returns obj as a member of another package, under another name.
func move(obj types.Object, to *types.Package, name string) types.Object {
	switch obj := obj.(type) {
	case *types.TypeName:
		*obj = *types.NewTypeName(obj.Pos(), to, name, obj.Type()) // in place, because its type points to it
		return obj
	case *types.Const:
		return types.NewConst(obj.Pos(), to, name, obj.Type(), obj.Val())
	case *types.Func:
		return types.NewFunc(obj.Pos(), to, name, obj.Signature())
	default:
		return types.NewVar(obj.Pos(), to, name, obj.Type())
	}
}

// incompatible returns the changes that can keep a caller of before from compiling with after, sorted.
func incompatible(before, after *module) []string {
	var changes []string
	for _, change := range apidiff.Changes(before.merged, after.merged).Changes {
		if !change.Compatible {
			changes = append(changes, readable(change.Message))
		}
	}
	slices.Sort(changes)
	return slices.Compact(changes)
}

// methodPackage matches the package that apidiff puts before a method. A merged receiver already names it.
var methodPackage = regexp.MustCompile(`^[^ ·]+\.(\(?\*?` + regexp.QuoteMeta(mergedPath) + `)`)

// readable removes the traces of merging from a message.
func readable(message string) string {
	message = methodPackage.ReplaceAllString(message, "$1")
	return strings.NewReplacer(mergedPath+".", "", publicPrefix, "", privatePrefix, "").Replace(message)
}
