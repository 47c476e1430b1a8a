// Package orca reads the load reports that servers attach to their responses (Open Request Cost Aggregation).
//
// A report is the message xds.data.orca.v3.OrcaLoadReport, in a header or a trailer:
//
//	endpoint-load-metrics: TEXT cpu_utilization=0.3, named_metrics.kv_cache_usage_perc=0.9
//	endpoint-load-metrics: JSON {"named_metrics": {"kv_cache_usage_perc": 0.9}}
//	endpoint-load-metrics: BIN <the protocol buffer in base64>
//	endpoint-load-metrics-bin: <the protocol buffer in base64>
//	endpoint-load-metrics-json: <the JSON object>
//
// A request only copies its response's report into an [Endpoint]. The latest copy is parsed when the load is read.
package orca

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// FormatField is the request header that asks for a report, and Format is its value. Triton accepts only lower case.
const (
	FormatField = "endpoint-load-metrics-format"
	Format      = "text"
)

const (
	binaryField = "endpoint-load-metrics-bin"
	plainField  = "endpoint-load-metrics"
	jsonField   = "endpoint-load-metrics-json"
)

// Fields lists the headers and trailers that hold a report. If a response has several, the first in this list counts.
var Fields = []string{binaryField, plainField, jsonField}

// maxReport is the length of the longest report that is read, in bytes.
const maxReport = 8 << 10

const (
	application = "application_utilization"
	cpu         = "cpu_utilization"
	memory      = "mem_utilization"
)

// IsUtilization reports whether a metric of that name can hold a utilization. Rates and request costs can't.
func IsUtilization(metric string) bool {
	group, key, grouped := strings.Cut(metric, ".")
	if !grouped {
		return metric == application || metric == cpu || metric == memory
	}
	return (group == "named_metrics" || group == "utilization") && key != "" && !strings.ContainsAny(key, ",=")
}

// report is a parsed load report.
type report struct {
	metrics    map[string]float64 // by their names in the text format
	omitsZeros bool               // the format leaves out a top-level metric that is 0
}

// parse parses the value of one of the Fields.
func parse(field, value string) (report, error) {
	if len(value) > maxReport {
		return report{}, fmt.Errorf("the report is longer than %d bytes", maxReport)
	}
	format, rest, _ := strings.Cut(value, " ")
	switch {
	case field == binaryField:
		return parseBinary(value)
	case field == jsonField:
		return parseJSON(strings.TrimPrefix(value, "JSON "))
	case format == "TEXT":
		return parseText(rest)
	case format == "JSON":
		return parseJSON(rest)
	case format == "BIN":
		return parseBinary(rest)
	}
	return report{}, errors.New("the report does not begin with TEXT, JSON or BIN")
}

// parseText parses a list of name=value. Early senders write name:value.
//
// A repeated name gets the mean of its values. Some versions of vLLM repeat it for each data-parallel engine.
func parseText(text string) (report, error) {
	r := report{metrics: map[string]float64{}}
	counts := map[string]float64{}
	for entry := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(entry) == "" {
			continue
		}
		at := strings.LastIndexAny(entry, "=:")
		value, err := strconv.ParseFloat(strings.TrimSpace(entry[at+1:]), 64)
		if at < 0 || err != nil {
			return report{}, errors.New("expected a list of name=number pairs")
		}
		name := strings.TrimSpace(entry[:at])
		r.metrics[name] += value
		counts[name]++
	}
	for name, n := range counts {
		r.metrics[name] /= n
	}
	return r, nil
}

// jsonNames maps the names that protobuf's JSON encoders write by default to those of the message.
var jsonNames = map[string]string{
	"applicationUtilization": application,
	"cpuUtilization":         cpu,
	"memUtilization":         memory,
	"namedMetrics":           "named_metrics",
	"requestCost":            "request_cost",
	"rpsFractional":          "rps_fractional",
}

// parseJSON parses the message as JSON. It skips members that are not numbers.
func parseJSON(text string) (report, error) {
	var members map[string]any
	if json.Unmarshal([]byte(text), &members) != nil {
		return report{}, errors.New("the report is not a valid JSON object")
	}
	r := report{metrics: map[string]float64{}, omitsZeros: true}
	for name, member := range members {
		if original, ok := jsonNames[name]; ok {
			name = original
		}
		r.addJSON(name, member)
		group, _ := member.(map[string]any)
		for key, value := range group {
			r.addJSON(name+"."+key, value)
		}
	}
	return r, nil
}

func (r report) addJSON(name string, value any) {
	switch v := value.(type) {
	case float64:
		r.metrics[name] = v
	case string: // protobuf's JSON allows quoted numbers, and always quotes NaN
		if number, err := strconv.ParseFloat(v, 64); err == nil {
			r.metrics[name] = number
		}
	}
}

// The message's fields by number: those that are a double, and those that map names to doubles.
var (
	doubleFields = map[protowire.Number]string{1: cpu, 2: memory, 6: "rps_fractional", 7: "eps", 9: application}
	mapFields    = map[protowire.Number]string{4: "request_cost", 5: "utilization", 8: "named_metrics"}
)

var errBinary = errors.New("the report is not a base64-encoded protocol buffer")

// parseBinary parses the message in base64, which gRPC sends with or without padding.
func parseBinary(text string) (report, error) {
	message, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return report{}, errBinary
	}
	fields, err := split(message)
	if err != nil {
		return report{}, err
	}
	r := report{metrics: map[string]float64{}, omitsZeros: true}
	for _, f := range fields {
		if name, ok := doubleFields[f.number]; ok && f.kind == protowire.Fixed64Type {
			r.metrics[name] = f.double()
		}
		if group, ok := mapFields[f.number]; ok && f.kind == protowire.BytesType {
			key, value, err := parseEntry(f.bytes())
			if err != nil {
				return report{}, err
			}
			r.metrics[group+"."+key] = value
		}
	}
	return r, nil
}

// parseEntry parses an entry of a map from strings to doubles.
func parseEntry(entry []byte) (key string, value float64, err error) {
	fields, err := split(entry)
	for _, f := range fields {
		switch {
		case f.number == 1 && f.kind == protowire.BytesType:
			key = string(f.bytes())
		case f.number == 2 && f.kind == protowire.Fixed64Type:
			value = f.double()
		}
	}
	return key, value, err
}

// wireField is a field of a protocol buffer, with its value still encoded.
type wireField struct {
	number protowire.Number
	kind   protowire.Type
	value  []byte
}

func (f wireField) double() float64 {
	bits, _ := protowire.ConsumeFixed64(f.value)
	return math.Float64frombits(bits)
}

func (f wireField) bytes() []byte {
	b, _ := protowire.ConsumeBytes(f.value)
	return b
}

// split returns the fields of a message.
func split(message []byte) (fields []wireField, err error) {
	for len(message) > 0 {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil, errBinary
		}
		_, _, tagLength := protowire.ConsumeTag(message)
		fields = append(fields, wireField{number, kind, message[tagLength:length]})
		message = message[length:]
	}
	return fields, nil
}
