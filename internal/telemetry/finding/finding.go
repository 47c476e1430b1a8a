// Package finding declares everything that weir can find wrong. The status, the alerts, the commands and the console all take a
// finding's title, severity and page from the table in kinds.go.
//
// To add a finding, add a row to that table and write its detector. A detector that needs only one gateway's state belongs in
// package alertrules, and one that compares gateways in package overview.
package finding

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Labels are the values that fill in a kind's templates.
type Labels = map[string]string

// Severity says how much attention a finding needs.
type Severity uint8

// The severities. An alert is critical if its finding is a Problem.
const (
	Routine Severity = iota + 1 // no action is needed
	Notice                      // worth a look
	Problem                     // somebody must act now
)

// Alerting says which receivers are told of a finding.
type Alerting uint8

// The ways of alerting. The zero value means that only the status shows the finding.
const (
	ByDefault Alerting = iota + 1 // receivers that list the kind, or no kinds at all
	OnRequest                     // only receivers that list the kind
)

// Kind is a row of the table. Rows with the same Name are variants of one kind.
//
// Title and Page are templates. {pool} is the value of that label, and {key|=The fleet} has a fallback.
type Kind struct {
	Name     string   // released name, as in a receiver's kinds
	If       string   // label that selects the variant, as "store" or "cause=late"
	Title    string   // one-line summary, with the subject's name in brackets
	Severity Severity // usual severity, which a detector may override
	Area     string   // pools, limits or fleet
	Page     string   // console page, without the leading "#/"
	Causes   Causes   // kinds that can explain this one
	Alerts   Alerting

	IsFoundByStatus bool // whether the status detects it by itself, so it doesn't list the alert's condition too
	OmitsReporters  bool // whether it is pointless to say which gateways report it
	Restates        bool // whether its details begin with the words of its title
}

// Causes maps the name of a kind to a label. A finding of that kind is the cause if its subject is a value of that label.
// A name may have a variant's cause label appended, as in "counts_unshared/alone".
type Causes map[string]string

// AnySubject stands for the label in Causes if every finding of the kind is a cause.
const AnySubject = "*"

var table []*Kind

func declare(k Kind) *Kind {
	table = append(table, &k)
	return &k
}

// Of returns the row for a condition. It is Unknown for a kind that only a newer release has.
func Of(name string, labels Labels) *Kind {
	var plain *Kind
	for _, k := range table {
		switch {
		case k.Name != name:
		case k.If == "" && plain == nil:
			plain = k
		case k.If != "" && k.isSelectedBy(labels):
			return k
		}
	}
	if plain == nil {
		return Unknown
	}
	return plain
}

func (k *Kind) isSelectedBy(labels Labels) bool {
	label, value, hasValue := strings.Cut(k.If, "=")
	if hasValue {
		return labels[label] == value
	}
	return labels[label] != ""
}

// Label returns labels with the one that selects the variant, if that has a fixed value. labels may be nil.
func (k *Kind) Label(labels Labels) Labels {
	label, value, hasValue := strings.Cut(k.If, "=")
	if !hasValue {
		return labels
	}
	all := Labels{label: value}
	maps.Copy(all, labels)
	return all
}

// AlertSeverity returns the severity of the kind's alerts.
func (k *Kind) AlertSeverity() string {
	if k.Severity == Problem {
		return "critical"
	}
	return "warning"
}

var placeholder = regexp.MustCompile(`\{[^}]+\}`)

// fill replaces a template's placeholders with the escaped values of labels.
func fill(template string, labels Labels, escape func(string) string) string {
	return placeholder.ReplaceAllStringFunc(template, func(found string) string {
		for choice := range strings.SplitSeq(strings.Trim(found, "{}"), "|") {
			if fallback, isFixed := strings.CutPrefix(choice, "="); isFixed {
				return fallback
			}
			if value := labels[choice]; value != "" {
				return escape(value)
			}
		}
		return ""
	})
}

func verbatim(value string) string { return value }

func (k *Kind) splitTitle() (before, name, after string) {
	before, rest, _ := strings.Cut(k.Title, "[")
	name, after, _ = strings.Cut(rest, "] ")
	return before, name, after
}

// TitleFor returns a finding's title in three parts: the text before the subject's name, that name, and the text after it.
func (k *Kind) TitleFor(labels Labels) (before, name, after string) {
	before, name, after = k.splitTitle()
	return fill(before, labels, verbatim), fill(name, labels, verbatim), fill(after, labels, verbatim)
}

// Subject returns the value of the label that names a finding's subject, or "" if the kind has only one subject.
func (k *Kind) Subject(labels Labels) string {
	_, name, _ := k.splitTitle()
	return fill(placeholder.FindString(name), labels, verbatim)
}

// Href returns the URL fragment of the console page that shows a finding.
func (k *Kind) Href(labels Labels) string {
	escape := url.PathEscape
	if strings.Contains(k.Page, "?") {
		escape = url.QueryEscape
	}
	return strings.TrimSuffix("#/"+fill(k.Page, labels, escape), "/")
}

// AlertKinds returns the sorted names of the kinds that can alert.
func AlertKinds() (names []string) {
	for _, k := range table {
		if k.Alerts != 0 {
			names = append(names, k.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// CheckAlertKind returns an error unless name is in AlertKinds.
func CheckAlertKind(name string) error {
	if kinds := AlertKinds(); !slices.Contains(kinds, name) {
		return fmt.Errorf("%.60q is not a valid alert kind: use one of %s", name, strings.Join(kinds, ", "))
	}
	return nil
}

// IsSentTo reports whether a receiver with a list of kinds gets the alerts of a kind.
func IsSentTo(kinds []string, name string) bool {
	if len(kinds) > 0 {
		return slices.Contains(kinds, name)
	}
	return Of(name, nil).Alerts != OnRequest
}
