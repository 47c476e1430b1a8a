package auth

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/files/filewatch"
	"weir/internal/files/htpasswd"
	"weir/internal/telemetry"
)

// maxLogin is the length limit of a user and password in base64.
const maxLogin = 1024

// shownBadLines is how many bad lines of a file are described.
const shownBadLines = 3

const wrongPassword = "incorrect username or password"

// passwordFile is an htpasswd file that is followed. It is safe for concurrent use.
type passwordFile struct {
	path     string
	users    *filewatch.Value[users]
	salt     string                      // of the digests
	problem  atomic.Pointer[fileProblem] // nil if the last version had none
	failures atomic.Uint64

	mu       sync.Mutex
	checking map[digest]*passwordCheck
}

// fileProblem says what is wrong with a password file, and what that means for requests.
type fileProblem struct{ cause, outcome string }

// users is one version of a file.
type users struct {
	byName   map[string]*user
	decoy    string // a hash that the passwords of unknown users are checked with, so that they take as long
	badLines string // what is wrong with them; "" if there are none
}

type user struct {
	name, hash string
	accepted   atomic.Pointer[digest] // of the login that has matched the hash
}

// digest stands for a user and password.
type digest [sha256.Size]byte

// passwordCheck is a running check, which requests with the same login share.
type passwordCheck struct {
	done    chan struct{}
	matches bool
	refusal verdict.Verdict // why there was no check
}

// passwordFile returns the file at path, with the logins that it remembers from the previous set.
func (s *Set) passwordFile(path string, previous *Set) (f *passwordFile, err error) {
	if f = cmp.Or(s.files[path], previous.files[path]); f != nil {
		s.files[path] = f
		return f, nil
	}
	f = &passwordFile{path: path, salt: rand.Text(), checking: map[digest]*passwordCheck{}}
	log := s.registry.log
	var last users // calls of load don't overlap
	load := func() (*users, error) {
		next, err := loadUsers(path, &last)
		if err == nil {
			last = *next
		}
		return next, err
	}
	report := func(loaded *users, err error) {
		if err != nil {
			f.failures.Add(1)
			f.problem.Store(&fileProblem{cause: err.Error(), outcome: "the previously loaded users remain active"})
			log.Error("cannot use the changed password file, keeping the previous users", "error", err)
			return
		}
		f.problem.Store(loaded.problem())
		log.Info("password file loaded", "file", path, "users", len(loaded.byName))
		if loaded.badLines != "" {
			f.failures.Add(1)
			log.Error("the password file has invalid lines; the users on those lines are rejected", "error", loaded.badLines)
		}
	}
	if f.users, err = filewatch.NewValue([]string{path}, load, report); err != nil {
		return nil, err
	}
	f.problem.Store(last.problem())
	s.files[path] = f
	return f, nil
}

// loadUsers reads a file. Its good lines apply whatever the others are, or a removed user would stay in. Users whose hash is as
// in old keep their accepted login.
func loadUsers(path string, old *users) (*users, error) {
	hashes, badLines, err := htpasswd.Read(path)
	if err != nil {
		return nil, err
	}
	u := &users{byName: make(map[string]*user, len(hashes)), badLines: describeBadLines(badLines)}
	for name, hash := range hashes {
		u.byName[name] = &user{name: name, hash: hash}
		if same := old.byName[name]; same != nil && same.hash == hash {
			u.byName[name] = same
		}
		u.decoy = hash
	}
	return u, nil
}

func describeBadLines(all []error) string {
	var shown []string
	for _, err := range all[:min(len(all), shownBadLines)] {
		shown = append(shown, err.Error())
	}
	if len(all) > shownBadLines {
		shown = append(shown, fmt.Sprintf("%d invalid lines in total", len(all)))
	}
	return strings.Join(shown, "; ")
}

// problem returns nil if all is well.
func (u *users) problem() *fileProblem {
	switch {
	case u.badLines != "":
		return &fileProblem{cause: u.badLines, outcome: "users on the invalid lines get a 401, and the gateway cannot reload or start"}
	case len(u.byName) == 0:
		return &fileProblem{cause: "the file contains no users", outcome: "all passwords are rejected with a 401"}
	}
	return nil
}

func (f *passwordFile) stats() telemetry.AuthSourceStats {
	stats := telemetry.AuthSourceStats{Kind: "htpasswd", Name: f.path, Failures: f.failures.Load()}
	if p := f.problem.Load(); p != nil {
		stats.Error, stats.Outcome = p.cause, p.outcome
		stats.Refuses = len(f.users.Get().byName) == 0
	}
	return stats
}

// provePassword checks the credential of basic authentication (RFC 7617).
func (a *attempt) provePassword(encoded string) verdict.Verdict {
	login, err := base64.StdEncoding.DecodeString(encoded)
	name, password, found := strings.Cut(string(login), ":")
	if err != nil || !found || len(encoded) > maxLogin {
		return a.guessedWrong("the credential is not a base64-encoded user:password, or is too long")
	}
	if password == "" { // This is a missing credential, even if the file has a hash of it.
		return a.invalid("the password is empty")
	}
	all := a.passwords.users.Get()
	u, hash := all.byName[name], all.decoy
	if u != nil {
		hash = u.hash
	}
	sum := digest(sha256.Sum256([]byte(a.passwords.salt + hash + string(login))))
	if u != nil {
		if accepted := u.accepted.Load(); accepted != nil && *accepted == sum {
			return a.admitUser(u)
		}
	}

	check, first := a.passwords.join(sum)
	if first {
		func() {
			defer a.passwords.finish(sum, check)
			check.matches, check.refusal = a.checkPassword(hash, password, u != nil)
			if check.matches {
				u.accepted.Store(new(sum))
			}
		}()
	}
	<-check.done
	switch {
	case check.refusal.Refuses():
		return check.refusal
	case !check.matches || u == nil:
		return a.guessedWrong(wrongPassword)
	}
	return a.admitUser(u)
}

// admitUser admits a user whose password is right.
func (a *attempt) admitUser(u *user) verdict.Verdict {
	a.req.Credentials.Password = u.hash
	return a.admitNamed(request.ByPassword, u.name)
}

// checkPassword hashes the password, once the client's address has its turn and a processor is free.
func (a *attempt) checkPassword(hash, password string, userExists bool) (matches bool, refusal verdict.Verdict) {
	guard := a.set.registry.guard
	var turn turn
	if refusal = turn.await(guard.passwordGuesses, a.address()); refusal.Refuses() {
		return false, refusal
	}
	if !guard.beginBcrypt() {
		return false, unavailable("too many password checks are in progress")
	}
	defer guard.endBcrypt()
	if matches = htpasswd.Matches(hash, password) && userExists; matches {
		turn.refund()
	}
	return matches, verdict.Verdict{}
}

// join returns the running check of a login. If it reports true, the check is new, and the caller must run and finish it.
func (f *passwordFile) join(sum digest) (check *passwordCheck, first bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if check = f.checking[sum]; check != nil {
		return check, false
	}
	check = &passwordCheck{done: make(chan struct{})}
	f.checking[sum] = check
	return check, true
}

func (f *passwordFile) finish(sum digest, check *passwordCheck) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.checking, sum)
	close(check.done)
}
