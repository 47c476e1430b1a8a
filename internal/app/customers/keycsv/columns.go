package keycsv

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"weir/internal/base/suggest"
)

// A role is what a column means. Options.Columns names it by its text.
type role string

const (
	asCustomer role = "customer"
	asKey      role = "key"
	asHash     role = "sha256"
	asPlan     role = "plan"
	asName     role = "name"
	asScopes   role = "scopes"
	asExpires  role = "expires"
	asEnabled  role = "enabled"
	asDisabled role = "disabled"
	asStatus   role = "status"
	ignored    role = "ignore"

	asCustomID  role = "custom_id" // Kong's name for a consumer that has no username
	asRowNumber role = "row number"
)

var roles = []role{asCustomer, asKey, asHash, asPlan, asName, asScopes, asExpires, asEnabled, asDisabled, asStatus, ignored}

// mayRepeat reports whether a table can have several columns of this role.
func (r role) mayRepeat() bool {
	return slices.Contains([]role{asEnabled, asDisabled, asStatus, ignored}, r)
}

// headings match what other systems call a column, in the form that squeeze returns.
var headings = map[role]*regexp.Regexp{
	asCustomer: whole(`customer|consumer|username|tenant`),
	asKey:      whole(`key|apikey`),
	asHash:     whole(`sha256|hash|keyhash`),
	asPlan:     whole(`plan|planname`),
	asName:     whole(`name|keyname|label`),
	asScopes:   whole(`scopes?`),
	asExpires:  whole(`(expires?|expiry|expiration)(at|on|date|time)?|valid(until|to|till)|notafter|ttl`),
	asEnabled:  whole(`(is)?(enabled|active|valid)`),
	asDisabled: whole(`(is)?(disabled|inactive|deactivated|revoked|deleted|blocked|banned|suspended|expired)(at|on)?`),
	asStatus:   whole(`(key)?(status|state)`),
}

// standIns are the headings that give the customer or the key if no column has the usual ones. The first is the best.
var standIns = map[role][]string{
	asCustomer: {
		"customername", "consumername", "consumerusername", "tenantname", "company", "companyname", "organization", "account",
		"customid", "customerid", "consumerid", "tenantid", "accountid", "user", "userid", "owner", "email",
	},
	asKey: {"keyvalue", "apitoken", "token", "value"},
}

func whole(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(` + pattern + `)$`) }

// squeeze returns the letters and digits of a heading, in lower case.
func squeeze(heading string) string { return strings.Join(wordsOf(heading), "") }

var wordStart = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)

func wordsOf(heading string) []string {
	spaced := strings.ToLower(wordStart.ReplaceAllString(heading, "$1 $2"))
	return strings.FieldsFunc(spaced, func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Number) })
}

func roleOf(heading string) role {
	squeezed := squeeze(heading)
	for r, pattern := range headings {
		if pattern.MatchString(squeezed) {
			return r
		}
	}
	return ""
}

var (
	// restrictingStem and restrictingWord find the headings of columns that may say when or where a key works.
	restrictingStem = regexp.MustCompile(`expir|valid|until|disab|enabl|activ|revo[kc]|delet|remov|lock|suspen|cancel|archiv|paused|` +
		`status|scope|permission|allowed|secret|notbefore|discard|terminat|destroy|purge|trash|retire|frozen|restrict|` +
		`compromis|approv|leaked|quarantin|reject|effective|start(date|time)|` +
		`(white|black|allow|deny)list|readonly|readwrite|privileg|cidr|refer+ers`)
	restrictingWord = whole(`exp|ends?|ended|till|ttl|banned|state|closed|starts?|begins?|nbf|pending|allow|deny|denied|can|write|writable|` +
		`ips|ipranges?|origins|roles?|acls?|rights|grants`)
	misspellable = []string{
		"expires", "expiry", "expiration", "disabled", "enabled", "active", "inactive", "revoked", "deleted", "blocked",
		"suspended", "status", "scopes", "expiresat", "revokedat", "deletedat", "disabledat", "isactive", "validuntil",
	}
)

// mayRestrict reports whether ignoring a column could let a key do more than it did.
func mayRestrict(heading string) bool {
	squeezed := squeeze(heading)
	if strings.HasPrefix(squeezed, "lastactiv") {
		return false
	}
	if restrictingStem.MatchString(squeezed) || resembles(squeezed, "plan") {
		return true
	}
	return slices.ContainsFunc(append(wordsOf(heading), squeezed), func(word string) bool {
		return restrictingWord.MatchString(word) || slices.ContainsFunc(misspellable, func(known string) bool { return resembles(word, known) })
	})
}

// resembles allows one typing error in a short word, and two in a long one.
func resembles(word, known string) bool {
	allowed := min(len(known)/7+1, 2)
	return len(word) <= len(known)+allowed && suggest.Distance(word, known) <= allowed
}

// column is a heading and its meaning.
type column struct {
	heading string
	role    role // "" if it has no heading
}

const columnsAdvice = "the first row must name the columns: customer, key or sha256, and optionally plan, name, scopes, expires and disabled"

func (t *table) find(r role) int {
	return slices.IndexFunc(t.columns, func(c column) bool { return c.role == r })
}

// readHeadings gives each column its role. Its errors quote no heading, because a table without any has a key in their place.
func (t *table) readHeadings(cells []string) (ok bool) {
	for _, cell := range cells {
		t.columns = append(t.columns, column{strings.Clone(cell), roleOf(cell)})
	}
	hasHeadings := slices.ContainsFunc(t.columns, func(c column) bool { return c.role != "" })
	for _, choice := range t.Columns {
		t.choose(choice, hasHeadings)
	}
	t.useStandIn(asCustomer, standIns[asCustomer]...)
	if t.isFromAWS() && !slices.ContainsFunc(t.columns, isForeignToAWS) { // elsewhere, name is the key's label
		t.useStandIn(asCustomer, "name")
	}
	if t.find(asHash) < 0 {
		t.useStandIn(asKey, standIns[asKey]...)
	}
	if t.faults == nil && t.find(asCustomer) < 0 {
		t.fault(0, "there is no customer column: %s. If the column has a different heading, add --column HEADING=customer", columnsAdvice)
	}
	if t.faults != nil {
		return false
	}
	for i, c := range t.columns {
		switch {
		case c.heading == "" && i == 0 && c.role == "": // pandas writes its row numbers there
			t.columns[i].role = asRowNumber
		case c.heading != "" && c.role == "":
			t.placeUnknown(i)
		case c.role != "" && !c.role.mayRepeat() && t.find(c.role) < i:
			t.fault(i, "column %d is a duplicate %s column: add --column %[1]d=ignore, or --column %[3]d=ignore", i+1, c.role, t.find(c.role)+1)
		}
	}
	return t.faults == nil
}

// choose applies one of Options.Columns. A number could turn a row of keys into headings, so it needs a known heading beside it.
func (t *table) choose(choice string, hasHeadings bool) {
	split := strings.LastIndex(choice, "=")
	heading := choice[:max(split, 0)]
	r := role(strings.ToLower(choice[split+1:]))
	if squeeze(heading) == "" || !slices.Contains(roles, r) {
		t.fault(0, "--column %.60q: use HEADING=ROLE, where ROLE is one of %s", choice, strings.Trim(fmt.Sprint(roles), "[]"))
		return
	}
	found := false
	for i, c := range t.columns {
		if squeeze(c.heading) == squeeze(heading) || hasHeadings && heading == strconv.Itoa(i+1) {
			t.columns[i].role = r
			found = true
		}
	}
	if !found {
		t.fault(0, "--column %.60q: the first row has no such heading; %s", choice, columnsAdvice)
	}
}

func (t *table) useStandIn(r role, candidates ...string) {
	if t.find(r) >= 0 {
		return
	}
	for _, heading := range candidates {
		i := slices.IndexFunc(t.columns, func(c column) bool {
			return squeeze(c.heading) == heading && (c.role == "" || c.role == asName)
		})
		if i >= 0 {
			t.columns[i].role = r
			t.warn("the column %q is read as %s: use --column HEADING=%[2]s to choose a different column", t.columns[i].heading, r)
			return
		}
	}
}

var (
	onlyInAWS = whole(`usageplanids|stagekeys`)
	alsoInAWS = whole(`id|value|description|createddate|lastupdateddate|tags`)
)

// isFromAWS reports whether the table has a column that only Amazon API Gateway writes.
func (t *table) isFromAWS() bool {
	return slices.ContainsFunc(t.columns, func(c column) bool { return onlyInAWS.MatchString(squeeze(c.heading)) })
}

// isForeignToAWS reports whether a column is unknown both here and to AWS, so that it may name the customer.
func isForeignToAWS(c column) bool {
	heading := squeeze(c.heading)
	return c.role == "" && heading != "" && !onlyInAWS.MatchString(heading) && !alsoInAWS.MatchString(heading)
}

// placeUnknown ignores a column whose heading means nothing here, unless that could lose something.
func (t *table) placeUnknown(i int) {
	c := &t.columns[i]
	switch {
	case t.find(asKey) < 0 && t.find(asHash) < 0:
		t.fault(i, "column %d has an unknown heading, and there is no key column: add --column %[1]d=key, or --column %[1]d=ignore", i+1)
	case mayRestrict(c.heading):
		t.fault(i, "column %d has an unknown heading, %.40q, and may restrict the keys: add --column %[1]d=ignore, "+
			"or replace `ignore` with the column's role: expires, disabled, enabled, status, scopes, plan or key", i+1, c.heading)
	case squeeze(c.heading) == "customid" && t.find(asCustomID) < 0:
		c.role = asCustomID
	default:
		c.role = ignored
	}
	t.unknown = append(t.unknown, i)
}

// warnOfColumns names the columns that were ignored without being asked.
func (t *table) warnOfColumns() {
	var names []string
	for _, i := range t.unknown {
		if c := t.columns[i]; c.role == ignored || len(t.byCustomID) == 0 {
			names = append(names, fmt.Sprintf("%.40q", c.heading))
		}
	}
	if names != nil {
		t.warn("these columns are ignored: %s; to import one, assign it a role with --column HEADING=ROLE", strings.Join(names, ", "))
	}
}
