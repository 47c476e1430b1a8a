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
	f("ann:"+hash+"\nbob:$apr1$sesame", `users:2: the password of "bob" is an MD5 hash`)
	f("bob:{SHA}sesame", "a SHA hash")
	f("bob:sesame", "plain text")
	f("sesame", "not user:hash")
	f("ann:"+hash[:59], "a damaged hash")
	f("ann:"+strings.Replace(hash, "$04$", "$31$", 1), "the cost 31")
	f("ann:"+hash+"\nann:"+hash, "twice")
}
