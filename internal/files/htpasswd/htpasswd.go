// Package htpasswd reads the password files that Apache's htpasswd writes. It accepts bcrypt, SHA-2, MD5 and SHA-1 hashes,
// but neither DES nor plain text.
package htpasswd

import (
	"fmt"
	"strings"

	"weir/internal/files/textfile"
)

// MaxSize is the size limit of a file, in bytes.
const MaxSize = 16 << 20

// Load returns the hash of each user of a file, or the first problem that Read finds.
func Load(path string) (map[string]string, error) {
	hashes, badLines, err := Read(path)
	if len(badLines) > 0 {
		return nil, badLines[0]
	}
	return hashes, err
}

// Read returns the hash of each user of a file, and what is wrong with each bad line. A user that a bad line names is
// left out, even if another line has a good hash: that may be the password which was to be replaced. Errors name file and line,
// and quote no hash or password.
func Read(path string) (hashes map[string]string, badLines []error, err error) {
	data, err := textfile.ReadFile(path, MaxSize)
	if err != nil {
		return nil, nil, err
	}
	// A line that is not text must not fail the whole file, or the users that the same edit removes would keep their access.
	if data, err = textfile.FollowMark(data); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	hashes = map[string]string{}
	seen := map[string]bool{}
	number := 0
	for line := range strings.Lines(string(data)) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		user, rest, found := strings.Cut(line, ":")
		hash, _, _ := strings.Cut(rest, ":") // a comment may follow
		var problem string
		switch {
		case !found || user == "":
			problem = "the line is not in user:hash format: create the file with htpasswd -B"
		case seen[user]:
			problem = fmt.Sprintf("the user %.64q is listed twice: remove one line", user)
		default:
			problem = hashProblem(user, hash)
		}
		seen[user] = true
		if problem == "" {
			hashes[user] = hash
		} else {
			delete(hashes, user)
			badLines = append(badLines, fmt.Errorf("%s:%d: %s", path, number, problem))
		}
	}
	return hashes, badLines, nil
}
