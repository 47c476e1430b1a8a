package request

import (
	"testing"

	"weir/internal/config"
)

// TestBodyDimensionsOutlastReviews: a block by model must still find a stream after earlier reloads.
func TestBodyDimensionsOutlastReviews(t *testing.T) {
	conf := &config.Config{Dimensions: []config.Dimension{{Name: "model", From: "json:model", Default: "other"}}}
	rules, err := NewRules(conf, ClusterHasher(""), nil)
	if err != nil {
		t.Fatal(err)
	}
	r, model := Blank(rules, "POST", 0), rules.Index("model")
	if got, _ := r.Dimension(model); got != "other" || !r.AwaitsBody(model) {
		t.Errorf("before the body, the model is %q, or is final", got)
	}
	r.Body = new(Body)
	r.Body.Parse([]byte(`{"model":"large"}`))
	r.Body.Fix(r, rules.FromBody(model))
	r.Body.Reset()

	var saved Saved
	for review := range 2 {
		saved.Save(r)
		r = Blank(rules, "GET", 0)
		r.Restore(&saved, rules)
		if got, _ := r.Dimension(model); got != "large" {
			t.Errorf("review %d finds the model %q", review, got)
		}
	}
}
