package config

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// This file finds what only [Config.OpenedSince] reports: settings that were lost with the end of a file.

// findCutItems reports the items of a section that have lost settings with the end of their file, such as a quota's scope.
func findCutItems[T any](e *edit, section, kind string, was, now []T, nameOf func(*T) string) {
	cut := map[string]int{}
	for i := range was {
		if file, _ := e.was.source.fileOf(section, i); e.isCut(file) {
			cut[nameOf(&was[i])] = i
		}
	}
	for j := range now {
		i, isCut := cut[nameOf(&now[j])]
		if !isCut {
			continue
		}
		if keys := changedKeys(reflect.ValueOf(was[i]), reflect.ValueOf(now[j])); keys != nil {
			file, _ := e.was.source.fileOf(section, i)
			name := nameOf(&now[j])
			e.add(Exposure{Kind: kind, Name: name}, file, fmt.Sprintf("the %s %s has lost some of its settings (%s)", kind, name, firstFew(keys)))
		}
	}
}

// changedKeys returns the keys whose values differ in two structs of one type.
func changedKeys(a, b reflect.Value) (keys []string) {
	for _, f := range layoutOf(a.Type()).fields {
		if !reflect.DeepEqual(a.Field(f.index).Interface(), b.Field(f.index).Interface()) {
			keys = append(keys, f.key)
		}
	}
	return keys
}

// maxRemovedLines is how many whole lines an edit may remove from the end of a deny list without a warning.
const maxRemovedLines = 10

// findInLists reports the address lists that now end in the middle of a line, and the deny lists that have lost many lines at their end.
func (e *edit) findInLists() {
	for _, file := range slices.Compact(slices.Sorted(maps.Values(e.now.Inputs().lists))) {
		if e.damage[file] != fileCut {
			continue
		}
		kept := e.now.Inputs().files[file].text
		lost := e.was.Inputs().files[file].text[len(kept):]
		endsWithLine := bytes.HasSuffix(kept, []byte("\n")) || lost[0] == '\n' || lost[0] == '\r'
		switch {
		case e.now.source.denyFiles[file] && (!endsWithLine || bytes.Count(lost, []byte("\n")) > maxRemovedLines):
			e.add(Exposure{}, file, "the addresses that were at the end of the file are no longer denied")
		case !endsWithLine && cutsAnAddress(kept, lost):
			e.add(Exposure{}, file, "its last line now allows other addresses than before")
		}
	}
}

// cutsAnAddress reports whether a list was cut within an address or range, as when 192.0.0.0/24 becomes 192.0.0.0/2.
func cutsAnAddress(kept, lost []byte) bool {
	lastLine := kept[bytes.LastIndexByte(kept, '\n')+1:]
	return len(bytes.TrimSpace(lastLine)) > 0 && !bytes.ContainsAny(lastLine, "#;") && !bytes.ContainsAny(lost[:1], " \t#;")
}
