package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/monitor/analytics/anomaly"
	"weir/internal/monitor/analytics/csvseries"
)

// csvFlags are the flags of weir anomalies --csv.
type csvFlags struct {
	csvseries.Options
	file   string
	warmUp time.Duration
}

// withCSV lets the anomalies command judge a file instead of asking a gateway.
func withCSV(c *cobra.Command) *cobra.Command {
	var f csvFlags
	c.Flags().StringVar(&f.file, "csv", "", "analyze a CSV `FILE` of timestamps and values, and print one JSON line per value (- for standard input)")
	c.Flags().StringVar(&f.Column, "column", "", "with --csv: the name or number of the value column, if there are several")
	c.Flags().StringVar(&f.Dates, "dates", "", "with --csv: dmy or mdy, for dates such as 01/02/2026")
	c.Flags().Var(durationFlag(&f.warmUp, 48*time.Hour), "warm-up", "with --csv: hide alarms for this long after the first timestamp in the file")
	c.Example += "\n  weir anomalies --csv requests.csv"
	askGateway := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("csv") {
			return askGateway(cmd, args)
		}
		return f.run(cmd)
	}
	return c
}

func (f *csvFlags) run(cmd *cobra.Command) (err error) {
	if f.Dates != "" && f.Dates != "dmy" && f.Dates != "mdy" {
		return usageError{errors.New("anomalies: --dates must be dmy or mdy")}
	}
	data, err := readInput(cmd, f.file, csvseries.MaxBytes)
	if err != nil {
		return err
	}
	name := f.file
	if name == "-" {
		name = "standard input"
	}
	points, notes, err := csvseries.Read(data, f.Options)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	values, hidden := judgeSeries(points, f.warmUp)
	if hidden > 0 {
		notes = append(notes, fmt.Sprintf("alarms hidden during warm-up: %d; use --warm-up 0 to show them", hidden))
	}
	for _, note := range notes {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", name, note)
	}
	out := bufio.NewWriter(cmd.OutOrStdout())
	for _, v := range values {
		if err := json.NewEncoder(out).Encode(v); err != nil {
			return err
		}
	}
	return out.Flush()
}

type judgedValue struct {
	Time     time.Time `json:"time"`
	Value    float64   `json:"value"`
	Surprise float64   `json:"surprise"`
	Alarm    bool      `json:"alarm"`
}

// judgeSeries feeds the detector in the order of time, and returns its results in the order of the points.
func judgeSeries(points []csvseries.Point, warmUp time.Duration) (values []*judgedValue, hidden int) {
	for _, p := range points {
		values = append(values, &judgedValue{Time: p.Time, Value: p.Value})
	}
	byTime := slices.SortedStableFunc(slices.Values(values), func(a, b *judgedValue) int { return a.Time.Compare(b.Time) })
	var d anomaly.Detector
	for _, v := range byTime {
		surprise, alarm := d.Add(v.Time, v.Value)
		v.Surprise, v.Alarm = math.Round(surprise*1000)/1000, alarm && v.Time.Sub(byTime[0].Time) >= warmUp
		if alarm && !v.Alarm {
			hidden++
		}
	}
	return values, hidden
}
