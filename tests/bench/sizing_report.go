package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/tests/bench/machine"
	"weir/tests/bench/stats"
)

const (
	fittedSize = 10      // The costs of a message and of saving come from the real fleet of this size.
	highRate   = 100_000 // requests a second
)

var realSizes = []int{3, fittedSize}

// sizing is all that `bench sizing` has measured.
type sizing struct {
	real       map[realCase]*realCost
	perRequest map[string][]float64 // CPU seconds at full load, by route and round
	getSeconds float64              // CPU of a GET, from the report of `make bench`
	simulated  []simulatedCost
}

type realCase struct {
	gateways int
	route    string
	saves    bool // The gateways have a data_dir.
}

// realCost is what each gateway has used, by round. Cores and bytes are per second of load.
type realCost struct{ cores, bytes, residentMiB []float64 }

// simulatedCost is a result of tests/sizingsim.
type simulatedCost struct {
	Limit                                 string
	Gateways, Clients, Rate, Parts        int
	Cores, Messages, Bytes, HeapPerClient []float64
}

// sharingCost is the CPU that a gateway uses for a shared limit, and the bytes that it sends each second.
type sharingCost struct{ cores, bytes float64 }

func medianOf(values []float64) float64 { return stats.Of(values).Median }

// added returns what a route costs beyond the route with a local limit, by round.
func (s *sizing) added(c realCase) realCost {
	minus := func(a, b float64) float64 { return a - b }
	shared, base := s.real[c], s.real[realCase{c.gateways, "local", c.saves}]
	return realCost{cores: pairwise(shared.cores, base.cores, minus), bytes: pairwise(shared.bytes, base.bytes, minus)}
}

// measured returns what sharing a limit costs a real gateway without a disk.
func (s *sizing) measured(limit string, gateways int) sharingCost {
	c := s.added(realCase{gateways, limit, false})
	return sharingCost{medianOf(c.cores), medianOf(c.bytes)}
}

// twin returns the simulation of a real fleet's load.
func (s *sizing) twin(limit string, gateways int) simulatedCost {
	return s.find(limit, gateways, sizingClients, sizingRate)
}

func (s *sizing) find(limit string, gateways, clients, rate int) simulatedCost {
	return s.simulated[slices.IndexFunc(s.simulated, func(c simulatedCost) bool {
		return c.Limit == limit && c.Gateways == gateways && c.Clients == clients && c.Rate == rate
	})]
}

// perMessage returns what the simulation leaves out of a real fleet's cost, for each message.
func (s *sizing) perMessage(limit string) sharingCost {
	actual, twin := s.measured(limit, fittedSize), s.twin(limit, fittedSize)
	messages := medianOf(twin.Messages)
	return sharingCost{
		cores: max(0, actual.cores-medianOf(twin.Cores)) / messages,
		bytes: max(0, actual.bytes-medianOf(twin.Bytes)) / messages,
	}
}

// saving returns the cores that a gateway uses to save a limit's counts.
func (s *sizing) saving(limit string) float64 {
	if limit != "quota" {
		return 0
	}
	return max(0, medianOf(s.added(realCase{fittedSize, limit, true}).cores)-s.measured(limit, fittedSize).cores)
}

// onWire returns a simulated cost with that of carrying its messages.
func (s *sizing) onWire(c simulatedCost) sharingCost {
	each, messages := s.perMessage(c.Limit), medianOf(c.Messages)
	return sharingCost{medianOf(c.Cores) + messages*each.cores, medianOf(c.Bytes) + messages*each.bytes}
}

// estimate returns the whole cost of a simulated load.
func (s *sizing) estimate(c simulatedCost) sharingCost {
	cost := s.onWire(c)
	cost.cores += s.saving(c.Limit)
	return cost
}

// sections returns the generated parts of the page, by name.
func (s *sizing) sections(opt *options) map[string]string {
	m := machine.This()
	return map[string]string{
		"measured": s.measuredTable(),
		"rate":     s.limitTable("rate"),
		"quota":    s.limitTable("quota"),
		"window":   s.windowTable(),
		"fleet":    s.fleetTable(),
		"match":    s.matchTable(),
		"run": fmt.Sprintf("Measured on %s with %s: %s, %s, %s.\nFigures are medians of %d rounds. A round on a real fleet lasts %v.\n",
			time.Now().UTC().Format(time.DateOnly), machine.Release(opt.repo), m.CPU, m.Kernel, machine.Build(opt.weir),
			opt.rounds, opt.duration),
	}
}

func percentRange(cores []float64) string {
	c := stats.Of(cores)
	return fmt.Sprintf("%.1f%% (%.1f to %.1f)", 100*c.Median, 100*c.Min, 100*c.Max)
}

func (s *sizing) measuredTable() string {
	text := "| Gateways | Resident memory | Idle CPU | Idle traffic | Rate | Quota | Quota with `data_dir` | Quota in Redis |\n" +
		"|--:|--:|--:|--:|--:|--:|--:|--:|\n"
	for _, n := range realSizes {
		idle := s.real[realCase{n, "idle", false}]
		text += fmt.Sprintf("| %d | %.0f MiB | %s | %.1f kB/s |", n, medianOf(idle.residentMiB), percentRange(idle.cores), medianOf(idle.bytes)/1e3)
		for _, c := range []realCase{{n, "rate", false}, {n, "quota", false}, {n, "quota", true}, {n, "redis", false}} {
			text += " +" + percentRange(s.added(c).cores) + " |"
		}
		text += "\n"
	}
	return strings.ReplaceAll(text, "+-", "-")
}

func (s *sizing) limitTable(limit string) string {
	text := "| Gateways | Clients | Memory | CPU at 1,000/s | Traffic at 1,000/s | CPU at 100,000/s | Traffic at 100,000/s |\n" +
		"|--:|--:|--:|--:|--:|--:|--:|\n"
	clients := map[int]string{10_000: "10,000", 1_000_000: "1,000,000"}
	for _, c := range s.simulated {
		if c.Limit != limit || c.Rate != sizingRate {
			continue
		}
		low, high := s.estimate(c), s.estimate(s.find(limit, c.Gateways, c.Clients, highRate))
		text += fmt.Sprintf("| %d | %s | %.1f MB | %.1f%% | %.0f kB/s | %.0f%% | %.2f MB/s |\n", c.Gateways, clients[c.Clients],
			medianOf(c.HeapPerClient)*float64(c.Clients)/1e6, 100*low.cores, low.bytes/1e3, 100*high.cores, high.bytes/1e6)
	}
	return text
}

func (s *sizing) windowTable() string {
	text := "| Gateways | Parts in use | Bytes for each client |\n|--:|--:|--:|\n"
	for _, c := range s.simulated {
		if c.Limit == "window" {
			text += fmt.Sprintf("| %d | %d | %.0f |\n", c.Gateways, c.Parts, medianOf(c.HeapPerClient))
		}
	}
	return text
}

// fleetCores returns the cores that all gateways together use at highRate, with a million clients.
func (s *sizing) fleetCores(limit string, gateways int) float64 {
	sharing := s.estimate(s.find(limit, gateways, 1_000_000, highRate)).cores
	return highRate*s.getSeconds + float64(gateways)*sharing
}

func (s *sizing) fleetTable() string {
	text := "| Gateways | Local limit | Shared rate | Shared quota | Quota in Redis: gateways + Redis |\n|--:|--:|--:|--:|--:|\n"
	local := highRate * s.getSeconds
	calls := highRate * medianOf(pairwise(s.perRequest["redis"], s.perRequest["local"], minus))
	server := highRate * medianOf(s.perRequest["redis server"])
	for _, n := range []int{3, 10, 30, 100} {
		text += fmt.Sprintf("| %d | %.1f | %.1f | %.1f | %.1f + %.1f |\n",
			n, local, s.fleetCores("rate", n), s.fleetCores("quota", n), local+calls, server)
	}
	return text
}

func (s *sizing) matchTable() string {
	text := "| Limit | Gateways | Messages a second | Added to each message | CPU, simulated ÷ measured | Traffic, simulated ÷ measured |\n" +
		"|---|--:|--:|--:|--:|--:|\n"
	for _, limit := range []string{"rate", "quota"} {
		for _, n := range realSizes {
			twin, actual, each := s.twin(limit, n), s.measured(limit, n), s.perMessage(limit)
			model := s.onWire(twin)
			text += fmt.Sprintf("| %s | %d | %.0f | %.0f µs, %.0f bytes | %.2f (%.2f) | %.2f (%.2f) |\n",
				limit, n, medianOf(twin.Messages), 1e6*each.cores, each.bytes,
				model.cores/actual.cores, medianOf(twin.Cores)/actual.cores, model.bytes/actual.bytes, medianOf(twin.Bytes)/actual.bytes)
		}
	}
	return text
}

// fillSections replaces what stands between each section's two markers in a page.
func fillSections(page string, sections map[string]string) (string, error) {
	for name, text := range sections {
		begin, end := "<!-- begin "+name+" -->\n", "<!-- end "+name+" -->"
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			return "", fmt.Errorf("the markers of section %q are missing", name)
		}
		page = before + begin + "\n" + text + "\n" + end + after
	}
	return page, nil
}

var getRow = regexp.MustCompile(`(?m)^\| GET, \d+ connections \| ([\d.]+) \|`)

// getSecondsIn returns the CPU of a GET from the report of `make bench`, which must have run on the processor cpu.
func getSecondsIn(report, cpu string) (float64, error) {
	row := getRow.FindStringSubmatch(report)
	if row == nil || !strings.Contains(report, cpu) {
		return 0, fmt.Errorf("edge.md has no GET that was measured on %s: run make bench first", cpu)
	}
	micros, err := strconv.ParseFloat(row[1], 64)
	return micros / 1e6, err
}
