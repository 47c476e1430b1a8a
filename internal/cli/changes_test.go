package cli

import (
	"fmt"
	"strings"
	"testing"

	"weir/internal/admin/api"
)

func TestFailedReloadIsOneRow(t *testing.T) {
	admin, _ := script(t, map[string][]string{"GET " + api.ListChanges.Path(): {`200 [{"action":"reload","result":"failed","detail":"two\nlines\u001b"}]`}})
	out, err := weir("changes", "--admin", admin)
	if err != nil || !strings.Contains(out, "NOTE\n- ") || !strings.HasSuffix(out, "reload (failed)  two lines\\u001b  -\n") {
		t.Errorf("%q, %v", out, err)
	}
}

// TestApplyCommitsOncePerStore gives a second gateway the first one's commit, another commit of that number, or none.
func TestApplyCommitsOncePerStore(t *testing.T) {
	const commit = `200 {"id":3,"time":"2026-01-01T00:00:00Z"}`
	gateway := func(third string) (string, *[]string) {
		return script(t, map[string][]string{"POST " + api.ListChanges.Path(): {`200 {"id":3,"items":[{"name":"a","result":"changed"}]}`}, "GET /api/v1/changes/3": {third}})
	}
	for third, want := range map[string]int{commit: 0, `200 {"id":3,"time":"2026-01-02T00:00:00Z"}`: 1, "404": 1} {
		first, _ := gateway(commit)
		second, asked := gateway(third)
		out, err := weir("policies", "apply", "-f", write(t, "name: a"), "--admin", first, "--admin", second)
		commits := strings.Count(fmt.Sprint(*asked), "POST") - 1 // the first is the dry run
		if err != nil || commits != want || out != first+"  updated    a\n"+second+"  updated    a\n" {
			t.Errorf("%s: %d commits, %q, %v", third, commits, out, err)
		}
	}
}
