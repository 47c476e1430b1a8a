package htpasswd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func TestLoad(t *testing.T) {
	made, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	hash := strings.Replace(string(made), "$2a$", "$2y$", 1) // as htpasswd spells it
	f := func(text, wantError string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "users")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		hashes, err := Load(path)
		switch {
		case wantError == "" && (err != nil || !Matches(hashes["ann"], "secret") || Matches(hashes["ann"], "Secret")):
			t.Errorf("%q: %v, %v", text, hashes, err)
		case wantError != "" && (err == nil || !strings.Contains(err.Error(), wantError) || strings.Contains(err.Error(), "sesame")):
			t.Errorf("%q: got %v, want %s", text, err, wantError)
		}
	}
	f("ann:"+hash, "")
	f("\ufeff# staff\r\n\r\nann:"+hash+":a comment\r\n", "")
	f("\xff\xfe"+strings.Join(strings.Split("ann:"+hash+"\r\n", ""), "\x00")+"\x00", "")
	f("ann:"+hash+"\nbob:$apr1$sesame", `users:2: the password for "bob" has a malformed hash`)
	f("bob:{SHA}sesame", "a malformed hash")
	f("bob:$5$rounds=1$sesame$"+strings.Repeat("a", 43), "a malformed hash")
	f("bob:$6$rounds=1000001$sesame$"+strings.Repeat("a", 86), "1000001 rounds")
	f("bob:sesame", "plain text")
	f("sesame", "not in user:hash")
	f("ann:"+hash[:59], "a malformed hash")
	f("ann:"+strings.Replace(hash, "$04$", "$31$", 1), "uses cost 31")
	f("ann:"+hash+"\nann:"+hash, "twice")
}

// TestSchemes uses hashes that Apache's htpasswd has written with these options.
func TestSchemes(t *testing.T) {
	f := func(options, hash string, weak bool) {
		t.Helper()
		if problem := hashProblem("ann", hash); problem != "" {
			t.Errorf("%s: %s", options, problem)
		}
		if !Matches(hash, "grün tea") || Matches(hash, "grün te") || Matches(hash, "") || Matches(hash, hash) {
			t.Errorf("%s: the right password must match, and no other", options)
		}
		if got := Weakness(map[string]string{"ann": hash}); strings.HasSuffix(got, `for "ann"`) != weak {
			t.Errorf("%s: the warning is %q", options, got)
		}
		if hashProblem("ann", hash[:len(hash)-1]) == "" {
			t.Errorf("%s: a hash that was cut short is accepted", options)
		}
	}
	f("-m", "$apr1$u1juqKUa$oBP9Mf8opXFSjOvNi2jBv.", true)
	f("-s", "{SHA}zFlpN2rX0ZfN0JrtjGO4qkXZUxk=", true)
	f("-2", "$5$NYTcS16UQ/7NOJ5z$51EwbkNQRnvEVv/NlCNwxYSgwm8q21exLyeu3yeOir7", false)
	f("-5", "$6$3TF.NkGsriqM/3Ch$V9qWES5Fvx/rbkjUt9QuxCgdsIRLzdbRPdaZj8MIASjVNopcS.YIF1PyEOYfq8Q2YN5SVIxHQ4Fzqg.9QxiOO1", false)
	f("-2 -r 1000", "$5$rounds=1000$v.NNfPmx3FArdN42$ul3WQo3oQ0DdtvvugAyzKX8txw2g0HC0y569PvuZlu6", false)
	f("-5 -r 5000", "$6$rounds=5000$zxgqxFrAI07I6m4Y$qLRbc6LW.XLMaq222jH9kdEI5BYIJaKHO2DxujQFckYjtMTHZ1uRcx.2catxhii9FJSpBlQF8ppmWTAEuqi2n.", false)
	f("-B -C 4", "$2y$04$ZfbWzYGRx/ugLLTfJmHeF.EP0kbR5VidHybN8jYi80MbSxUaRN1K6", false)
	f("openssl passwd -1", "$1$TBQOlrWA$krPwR6ceUvSEUEjriySjA.", true)
}
