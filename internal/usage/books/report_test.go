package books_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/tests/servers"
)

var (
	reportPath    = flag.String("report", "", "measure both stores, and write the report to this file")
	postgresHours = flag.Int("postgres-hours", 24, "hours of each day that have traffic in PostgreSQL, up to 24")
)

const reportHead = `# Usage stores: size and speed

Written by ~make bench-books~ on %d cores (%s), load average %s at the start.

The month has 31 days. In each hour with traffic, each of 1,000 tenants uses each of 20 routes, with no policy.
All queries except the hourly one read daily totals, so they don't depend on how many hours had traffic.
~BENCHFLAGS=-postgres-hours=1~ fills one hour a day in PostgreSQL, which is much quicker.

Times are measured at the store and exclude the API. Query times are the median of five runs. Write times are means, and include merging.
*Folding* deletes the hourly totals and keeps the daily ones.
PostgreSQL %s runs on the same machine, with 8 MB of shared buffers and without fsync.

| | file | PostgreSQL |
|---|--:|--:|
`

func TestReport(t *testing.T) {
	if *reportPath == "" {
		need.Target(t, "bench-books")
	}
	load, _ := os.ReadFile("/proc/loadavg")
	cpu, _ := os.ReadFile("/proc/cpuinfo")
	_, processor, _ := strings.Cut(string(regexp.MustCompile(`model name.*`).Find(cpu)), ": ")
	dir, server, options := t.TempDir(), servers.StartPostgres(t), books.Options{KeepHours: day}
	file := measure(t, openFile(t, dir, options), 24, func() string {
		info, err := os.Stat(filepath.Join(dir, "usage.db"))
		must(t, err)
		return fmt.Sprint(info.Size() / 1e6)
	})
	postgres := measure(t, openPostgres(t, server.DSN, options), *postgresHours, func() string {
		return server.SQL("ANALYZE; SELECT sum(pg_total_relation_size(relid))::bigint / 1000000 FROM pg_stat_user_tables")
	})
	report := fmt.Sprintf(reportHead, runtime.NumCPU(), processor, strings.Fields(string(load))[0], strings.Fields(server.SQL("SHOW server_version"))[0])
	for i := range file {
		report += fmt.Sprintf("| %s | %s | %s |\n", file[i][0], file[i][1], postgres[i][1])
	}
	must(t, os.WriteFile(*reportPath, []byte(strings.ReplaceAll(report, "~", "`")), 0o644))
}

// measure returns the names and values of one store's figures.
func measure(t *testing.T, b usage.Books, hoursPerDay int, megabytes func() string) [][2]string {
	m := newModel(t, "UTC", "2026-12-01")
	rows := make([]usage.Row, 1000*20)
	for i := range rows {
		n := 1 + m.random.Int64N(720)
		rows[i].Key = usage.Key{Payer: usage.Payer(fmt.Sprint("tenant=tenant-", i/20)), Route: fmt.Sprint("route-", i%20)}
		rows[i].Counts = usage.Counts{Requests: n, Refused: n / 20, Errors: n / 100, Units: n, BytesIn: n * 500, BytesOut: n * 4000, Time: time.Duration(n * 20_123_457)}
	}
	var number uint64
	take := func(hour int, rows []usage.Row) {
		number++
		must(t, b.Take(t.Context(), []usage.Record{{Journal: "a", Number: number, Minute: m.start.Add(time.Duration(hour) * time.Hour), Rows: rows}}))
	}
	for hour := range 744 {
		if hour%24 < hoursPerDay {
			take(hour, rows)
		}
	}
	figures := [][2]string{{"hours with traffic", fmt.Sprint(number)}, {"size on disk", megabytes() + " MB"}}
	note := func(name string, took time.Duration) {
		figures = append(figures, [2]string{name, fmt.Sprintf("%.1f ms", took.Seconds()*1000)})
	}
	query := func(name string, q usage.Query, want int) {
		var times []time.Duration
		for range 5 {
			start := time.Now()
			if sums, err := b.Query(t.Context(), q); len(sums) != want {
				t.Fatalf("%s: %d sums, %v", name, len(sums), err)
			}
			times = append(times, time.Since(start))
		}
		slices.Sort(times)
		note(name, times[2])
	}
	query("the month by tenant", m.days(0, 31, "tenant"), 1000)
	query("the month by tenant and route", m.days(0, 31, "tenant", "route"), len(rows))
	one := m.days(0, 31, "hour")
	one.Where = map[string]string{"tenant": "tenant-7"}
	query("one tenant's month by hour", one, 31*hoursPerDay)

	m.random.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	start, records := time.Now(), 0
	for ; time.Since(start) < 3*time.Second; records++ {
		take(720, rows[records%20*1000:][:1000])
	}
	note("writing a record of 1,000 rows", time.Since(start)/time.Duration(records))

	start = time.Now()
	must(t, b.Fold(t.Context(), m.start.AddDate(0, 2, 0)))
	note("folding the month", time.Since(start))
	query("the folded month by tenant", m.days(0, 31, "tenant"), 1000)
	return figures
}
