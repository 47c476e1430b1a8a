package overlay

import (
	"encoding/json"
	"slices"

	"weir/internal/base/credential"
	"weir/internal/control"
)

// isAnnotation reports whether a key is that of a silence, a planned event or the mark of a false alarm.
func isAnnotation(key string) bool {
	kind, _ := split(key)
	return kind == Silence || kind == PlannedEvent || kind == WrongAnomaly
}

// annotationValues returns what a diff shows of a stored annotation, by path.
func (l *Layer) annotationValues(key, value string) map[string]any {
	values := map[string]any{}
	var stored struct {
		Match map[string]string
		Until string
	}
	if json.Unmarshal([]byte(value), &stored) != nil {
		return values
	}
	path := pathOf(key)
	if kind, _ := split(key); kind == WrongAnomaly {
		values[path+".false_alarm"] = true
		return values
	}
	values[path+".until"] = stored.Until
	for label, text := range stored.Match {
		if l.mayBeSecret(label, stored.Match) {
			text = "[redacted]"
		}
		values[path+"."+label] = text
	}
	return values
}

// mayBeSecret reports whether a silence's label has the clear value of a dimension that may have become secret since.
func (l *Layer) mayBeSecret(label string, match map[string]string) bool {
	isSecret := l.Base.Secrets().Dimension
	switch {
	case credential.IsHash(match[label]):
		return false
	case label == "tenant":
		return slices.ContainsFunc(l.Base.Usage.By, isSecret)
	case label == "key":
		p := policyNamed(l.Conf, match["policy"])
		return p == nil || slices.ContainsFunc(p.Dimensions, isSecret)
	}
	return false
}

func (l *Layer) annotationsDiff(changes []control.Change) (all []Difference) {
	for _, ch := range changes {
		if isAnnotation(ch.Key) {
			all = append(all, differences(l.annotationValues(ch.Key, ch.Old), l.annotationValues(ch.Key, ch.New), false)...)
		}
	}
	return all
}

// undoAnnotations drafts the annotations from before a commit. It leaves out the expired ones that the commit removed on its way.
func (d *Draft) undoAnnotations(c *control.Commit) {
	d.annotations = map[string]string{}
	for _, ch := range c.Changes {
		expired := ch.New == "" && len(c.Changes) > 1
		if isAnnotation(ch.Key) && !expired {
			d.annotations[ch.Key] = ch.Old
		}
	}
}
