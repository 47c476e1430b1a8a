package api

import (
	"maps"
	"testing"
)

func TestNullEndpointIsEmptyNotAbsent(t *testing.T) {
	checks, _, err := parseChecks([]byte(`{"api_key": "k", "metadata": {"endpoint": null, "user": null}}`))
	if err != nil || !maps.Equal(checks[0].Metadata, map[string]string{"endpoint": ""}) {
		t.Errorf("got %+v and %v", checks, err)
	}
}
