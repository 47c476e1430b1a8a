package htpasswd

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	formats "github.com/tg123/go-htpasswd"
	"golang.org/x/crypto/bcrypt"
)

// At either limit, a check can take about ten seconds.
const (
	maxCost   = 17 // of bcrypt; the highest that htpasswd writes
	maxRounds = 1_000_000
)

const bcryptLength = 60

// scheme is a kind of hash other than bcrypt.
type scheme struct {
	form  *regexp.Regexp // of a whole hash, which the library does not check. A group captures the rounds
	parse formats.PasswdParser
	weak  bool
}

const saltAndRounds = `(?:rounds=([1-9]\d{3,8})\$)?[./\w+-]{1,16}\$`

var schemes = []scheme{
	{regexp.MustCompile(`^\$5\$` + saltAndRounds + `[./0-9A-Za-z]{43}$`), formats.AcceptCryptSha, false},
	{regexp.MustCompile(`^\$6\$` + saltAndRounds + `[./0-9A-Za-z]{86}$`), formats.AcceptCryptSha, false},
	{regexp.MustCompile(`^\$(?:apr)?1\$[^$]{0,8}\$[./0-9A-Za-z]{22}$`), formats.AcceptMd5, true},
	{regexp.MustCompile(`^\{SHA\}[+/0-9A-Za-z]{27}=$`), formats.AcceptSha, true},
}

var knownPrefix = regexp.MustCompile(`^(\$2|\$(apr1|1|5|6)\$|\{SHA\})`)

// schemeOf returns the scheme of a well-formed hash, or nil. rounds is 0 unless the hash states them.
func schemeOf(hash string) (s *scheme, rounds int) {
	for i := range schemes {
		groups := schemes[i].form.FindStringSubmatch(hash)
		if groups == nil {
			continue
		}
		if len(groups) > 1 {
			rounds, _ = strconv.Atoi(groups[1]) // it is a number or empty
		}
		return &schemes[i], rounds
	}
	return nil, 0
}

// hashProblem returns why a hash is not accepted, or "".
func hashProblem(user, hash string) string {
	s, rounds := schemeOf(hash)
	cost, err := bcrypt.Cost([]byte(hash))
	isBcrypt := err == nil && len(hash) == bcryptLength
	var problem string
	switch {
	case rounds > maxRounds:
		problem = fmt.Sprintf("uses %d rounds, but the maximum is %d", rounds, maxRounds)
	case isBcrypt && cost > maxCost:
		problem = fmt.Sprintf("uses cost %d, but the maximum is %d", cost, maxCost)
	case s != nil || isBcrypt:
		return ""
	case knownPrefix.MatchString(hash):
		problem = "has a malformed hash"
	default:
		problem = "is in plain text, or uses DES or an unknown hash"
	}
	return fmt.Sprintf("the password for %.64q %s: set it again with htpasswd -B -C 10", user, problem)
}

// Weakness returns a warning about the users with MD5 or SHA-1 hashes, or "" if there are none. It quotes no hash.
func Weakness(hashes map[string]string) string {
	const shown = 3
	var users []string
	for user, hash := range hashes {
		if s, _ := schemeOf(hash); s != nil && s.weak {
			users = append(users, fmt.Sprintf("%.64q", user))
		}
	}
	if len(users) == 0 {
		return ""
	}
	slices.Sort(users)
	names := strings.Join(users[:min(len(users), shown)], ", ")
	if len(users) > shown {
		names += fmt.Sprintf(" and %d more", len(users)-shown)
	}
	return "MD5 and SHA-1 hashes are easy to crack if the file leaks: use htpasswd -B -C 10 to set new passwords for " + names
}

// Matches reports whether a password has a hash that Read has returned. It takes tens of milliseconds for bcrypt at the cost 10.
func Matches(hash, password string) bool {
	s, _ := schemeOf(hash)
	if s == nil {
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	}
	parsed, err := s.parse(hash)
	return err == nil && parsed.MatchesPassword(password)
}
