package reloader

import (
	"slices"
	"testing"

	"weir/config"
)

func TestOnlyTheLatestBaselinesOutlastAConfirmationDuringMaintenance(t *testing.T) {
	f := start(t, openStore(t, nil), t.TempDir(), routes("a"))
	var baselines []baseline
	for range maxBaselines + 2 {
		must(t, f.reload(routes("a")))
		baselines = append(baselines, baseline{conf: f.Active().Base})
	}
	must(t, f.reload("routes: [{name: down, respond: {status: 503}}]"))
	file := f.Active().Base
	kept := confirm(baselines, file, file, []*config.Config{baselines[0].conf})
	isMutedForm := func(got, want baseline) bool { return got.conf == want.conf && got.isMuted(file) }
	if kept[0].conf != baselines[0].conf || kept[0].isMuted(file) || !slices.EqualFunc(kept[1:], baselines[2:], isMutedForm) {
		t.Errorf("kept %v of %v", kept, baselines)
	}
}
