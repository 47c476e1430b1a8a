package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// layOut creates a tree in a new directory, and enters its folder work. An entry is a file, "FOLDER/" or "LINK -> TARGET".
func layOut(t *testing.T, entries ...string) (root string) {
	t.Helper()
	root = realPath(t.TempDir())
	for _, entry := range append(entries, "work/file") {
		name, target, isLink := strings.Cut(entry, " -> ")
		path := filepath.Join(root, name)
		folder, file := filepath.Split(name)
		if err := os.MkdirAll(filepath.Join(root, folder), 0o700); err != nil {
			t.Fatal(err)
		}
		if file == "" {
			continue
		}
		if !isLink {
			save(t, root, name, oneListener)
		} else if err := os.Symlink(target, path); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(root, "work"))
	t.Setenv("STATE_DIRECTORY", "")
	return root
}

func loadSource(t *testing.T, s Source) *Config {
	t.Helper()
	c, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestPlaceOfDataDir(t *testing.T) {
	root := layOut(t, "etc/gw.yaml", "map/..1/gw.yaml", "map/..data -> ..1", "map/gw.yaml -> ..data/gw.yaml")
	file := Source{Name: "../etc/gw.yaml"}
	stdin := Source{Name: "<stdin>", Text: []byte(oneListener)}
	unpacked := Source{Name: file.Name, IsTemporary: true}
	hash := loadSource(t, stdin).Hash()
	f := func(s Source, want string) {
		t.Helper()
		c := loadSource(t, s)
		renewed, err := c.WithSecrets()
		if err != nil {
			t.Fatal(err)
		}
		if c.Node.DataDir != want || renewed.Node.DataDir != want {
			t.Errorf("%s has the data_dir %q, and %q after a renewal, want %q", s.Name, c.Node.DataDir, renewed.Node.DataDir, want)
		}
		if c.Hash() != hash {
			t.Errorf("%s has the hash %s, want %s", s.Name, c.Hash(), hash)
		}
	}
	f(file, root+"/etc/data")
	f(Source{Name: root + "/map/gw.yaml"}, root+"/map/data")
	f(stdin, "./data")
	f(unpacked, "./data")
	t.Setenv("STATE_DIRECTORY", "/state:/other")
	f(file, "/state/data")
	f(unpacked, "/state/data")
	f(stdin, "./data")
	t.Setenv("WEIR_NODE_DATA_DIR", "./data")
	f(file, "./data")
}

func TestCheckDataDir(t *testing.T) {
	// want is the first line that the refusal suggests, below the root. It is empty if the file is accepted.
	f := func(name, file, want string, entries ...string) {
		t.Run(name, func(t *testing.T) {
			root := layOut(t, append(entries, "etc/gw.yaml", "v1/gw.yaml", "v1/conf/gw.yaml", "current -> v1")...)
			got := ""
			if err := loadSource(t, Source{Name: filepath.Join(root, file)}).CheckDataDir(); err != nil {
				_, line, _ := strings.Cut(err.Error(), "`data_dir: \""+root)
				got, _, _ = strings.Cut(line, `"`)
				if got == "" {
					t.Fatalf("the refusal has no line to write: %v", err)
				}
			}
			if got != want {
				t.Errorf("the refusal suggests %q, want %q", got, want)
			}
		})
	}
	f("no data", "etc/gw.yaml", "")
	f("data of another program", "etc/gw.yaml", "", "work/data/users.csv")
	f("left behind", "etc/gw.yaml", "/work/data", "work/data/control.db")
	f("left behind, with an unused new place", "etc/gw.yaml", "/work/data", "work/data/quota.db", "etc/data/.keep")
	f("left behind, with an empty acme folder", "etc/gw.yaml", "/work/data", "work/data/quota.db", "etc/data/acme/")
	f("only certificates left behind", "etc/gw.yaml", "/work/data", "work/data/acme/account")
	f("moved", "etc/gw.yaml", "", "etc/data/control.db")
	f("linked to the old place", "etc/gw.yaml", "", "work/data/control.db", "etc/data -> ../work/data")
	f("swapped folder", "current/gw.yaml", "/data")
	f("swapped parent", "current/conf/gw.yaml", "/data")
	f("swapped and left behind", "current/gw.yaml", "/work/data", "work/data/control.db")
	f("swapped with shared data", "current/gw.yaml", "", "shared/control.db", "v1/data -> ../shared")
	f("linked file", "etc/link.yaml", "", "etc/link.yaml -> ../v1/gw.yaml")
}

func TestDataDirInASwappedWorkingDirectory(t *testing.T) {
	root := layOut(t, "v1/gw.yaml", "current -> v1")
	t.Chdir(root + "/current")
	if loadSource(t, Source{Name: "gw.yaml"}).CheckDataDir() == nil {
		t.Error("a data_dir behind the link is accepted")
	}
	t.Setenv("STATE_DIRECTORY", root+"/state")
	if err := loadSource(t, Source{Name: "gw.yaml"}).CheckDataDir(); err != nil {
		t.Errorf("a data_dir in the state directory is refused: %v", err)
	}
}

func TestWarningOfSecondDataDir(t *testing.T) {
	root := layOut(t, "etc/gw.yaml", "etc/data/control.db", "work/data/control.db")
	for dir, want := range map[string]int{"/work": 1, "/etc": 0, "": 0} {
		t.Chdir(root + dir)
		all := loadSource(t, Source{Name: root + "/etc/gw.yaml"}).Warnings(time.Time{})
		got := strings.Count(all.Error(), dataDirKey+": weir uses the data in")
		if got != want {
			t.Errorf("a start in %q gets %d warnings, want %d", dir, got, want)
		}
	}
}
