package evaluation

import (
	"archive/tar"
	"compress/bzip2"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/monitor/analytics/csvseries"
)

type series struct {
	name    string // category/file.csv
	points  []csvseries.Point
	windows [][2]int // the first and last point of each labelled anomaly
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// corpus reads the archive, in which the labels come first.
var corpus = sync.OnceValue(func() (all []series) {
	file := must(os.Open("testdata/nab.tar.bz2"))
	defer file.Close()
	var labels map[string][][2]string
	for archive := tar.NewReader(bzip2.NewReader(file)); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return all
		}
		switch name := strings.TrimPrefix(must(header, err).Name, "data/"); {
		case strings.HasSuffix(name, ".json"):
			must(0, json.NewDecoder(archive).Decode(&labels))
		case strings.HasSuffix(name, ".csv"):
			points, _, err := csvseries.Read(must(io.ReadAll(archive)), csvseries.Options{})
			s := series{name: name, points: must(points, err)}
			for _, w := range labels[name] {
				s.windows = append(s.windows, [2]int{s.index(w[0], 0), s.index(w[1], time.Second) - 1})
			}
			all = append(all, s)
		}
	}
})

func (s series) index(label string, after time.Duration) int {
	at := must(time.Parse(time.DateTime, label)).Add(after)
	i, _ := slices.BinarySearchFunc(s.points, at, func(p csvseries.Point, t time.Time) int { return p.Time.Compare(t) })
	return i
}
