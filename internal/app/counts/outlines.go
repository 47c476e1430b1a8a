package counts

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"weir/gateway"
	"weir/gateway/policy/quota"
	"weir/internal/app/component"
	"weir/internal/base/release"
	"weir/internal/config"
	"weir/internal/files/statefile"
)

const outlinesFile = "counted-policies.json"

// outlines is the content of outlinesFile.
type outlines struct {
	Policies []quota.Outline `json:"policies"`
	Release  string          `json:"release,omitempty"` // version that wrote the file; empty before 0.10.0
}

// outlineFile tells the next start which policies had counts. It serves only for warnings, so its errors are ignored.
type outlineFile struct {
	dir     string
	gateway *gateway.Gateway

	saving sync.Mutex
	saved  outlines
	conf   *config.Config // The file has this configuration's policies.
}

// load returns the policies of the last run, or nil.
func (f *outlineFile) load() []quota.Outline {
	var file outlines
	read := func() error {
		return statefile.Load(filepath.Join(f.dir, outlinesFile), func(content []byte) error { return json.Unmarshal(content, &file) })
	}
	if f.dir == "" || within(diskTimeout, read) != nil {
		return nil
	}
	f.saved = file
	return file.Policies
}

// save writes the active policies if they have changed. After a failure, the next call tries again.
func (f *outlineFile) save() {
	if f.dir == "" || !f.saving.TryLock() {
		return
	}
	component.Within(component.DiskGrace, func() {
		defer f.saving.Unlock()
		conf := f.gateway.Snapshot().Conf
		if conf == f.conf {
			return
		}
		file := outlines{Policies: f.gateway.Policies.Outlines(), Release: release.Version}
		if _, err := os.Stat(f.dir); err != nil && file.Policies == nil { // The release alone is no reason to create the directory.
			return
		}
		content, _ := json.Marshal(file) // Strings and numbers always marshal.
		if reflect.DeepEqual(file, f.saved) || statefile.Replace(filepath.Join(f.dir, outlinesFile), content) == nil {
			f.conf = conf
			f.saved = file
		}
	})
}

// resetsSince returns a warning for each active policy that doesn't continue the counts that it had earlier.
func resetsSince(earlier, active []quota.Outline, conf *config.Config) []string {
	// A policy that still exists but no longer saves its counts has not been renamed.
	isUnsaved := map[string]bool{}
	for i := range conf.Policies {
		isUnsaved[conf.Policies[i].Name] = conf.Policies[i].Mode != "off"
	}
	for _, p := range active {
		delete(isUnsaved, p.Name)
	}
	stoppedSaving := func(was quota.Outline) bool { return isUnsaved[was.Name] }
	return quota.Anew(slices.DeleteFunc(slices.Clone(earlier), stoppedSaving), active)
}
