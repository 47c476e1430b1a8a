package postgres

import (
	"fmt"
	"strings"
	"testing"
)

// The tests of internal/control/pglog use this package with real servers.

func TestParseSplitsHosts(t *testing.T) {
	for _, dsn := range []string{
		" postgresql://weir:p%40ss@a:1,b:2/weir?sslmode=prefer\r\n",
		"host=a,b port=1,2 password=p@ss sslmode=prefer application_name=a://b",
	} {
		hosts, err := parse(dsn)
		var got string
		for _, h := range hosts {
			got += fmt.Sprintln(h.Host, h.Port, h.TLSConfig.ServerName, len(h.Fallbacks), h.Password)
		}
		if got != "a 1 a 1 p@ss\nb 2 b 1 p@ss\n" {
			t.Errorf("%q: %q, %v", dsn, got, err)
		}
	}
}

func TestErrorsShowNoPassword(t *testing.T) {
	for _, dsn := range []string{
		"hunter2",
		"postgres://weir:hunter2%zz@db/weir",
		"postgres://weir:12/hunter2@db/weir",
		"postgres://weir:x@hunter2@db/weir",
		"postgres://weir:hunter2@db/weir?sslmode=yes",
		"postgres://weir:hunter2@db/weir?sslmode=verify-full&sslrootcert=missing.pem",
		"jdbc:postgresql://weir:hunter2@db/weir?ssl=true",
		"host=db password='hunter2",
	} {
		if _, err := Open(dsn); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", dsn, err)
		}
	}
}

func TestTarget(t *testing.T) {
	for dsn, same := range map[string]bool{
		"postgres://weir:second@a/weir":                        true,
		"host=a user=weir dbname=weir password=x":              true,
		"postgres://weir@a/weir?sslmode=require":               true,
		"postgres://weir:first@b/weir":                         false,
		"postgres://weir:first@a:5433/weir":                    false,
		"postgres://weir:first@a/other":                        false,
		"postgres://other:first@a/weir":                        false,
		"postgres://weir:first@a/weir?search_path=other":       false,
		"postgres://weir:first@a/weir?sslrootcert=/no/such/ca": false,
		"": false,
	} {
		if got := Target(dsn) == Target("postgres://weir:first@a/weir"); got != same {
			t.Errorf("%q: same is %v", dsn, got)
		}
	}
}
