package config

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/base/duration"
	"weir/internal/base/printable"
)

// Duration is a span of time, written 250ms, 5s, 1m, 24h or 7d.
type Duration = time.Duration

// Size is a number of bytes, written 512, 16KiB, 10MiB or 1GiB.
type Size int64

// Percent is a share from 0 to 1, written 20%.
type Percent float64

// Ratio is a number from 0 to 1, written 0.8 or 80%.
type Ratio float64

// Amount is a number of units, written 1000 or 10GiB, or a share of the parent's number, written 5%. At most one is not zero; both are
// zero where it is not given.
type Amount struct {
	Units int64
	Share Percent
}

// Window is a limit's period: either a duration, or a calendar hour, day, week, month or year, or never.
type Window struct {
	Every    time.Duration
	Calendar string
}

// shareUnit is the finest share that is told apart: a billionth of a percent, as Percent prints.
const shareUnit = 1e11

// maxUnits is the highest constant cost of a request.
const maxUnits = 1_000_000_000

var (
	durationType = reflect.TypeFor[time.Duration]()
	sizeType     = reflect.TypeFor[Size]()
	percentType  = reflect.TypeFor[Percent]()
	secretType   = reflect.TypeFor[Secret]()
	amountType   = reflect.TypeFor[Amount]()
	ratioType    = reflect.TypeFor[Ratio]()
	windowType   = reflect.TypeFor[Window]()
)

// setScalar stores text, as written in a file, into v. It returns what is wrong and what to write, or "".
func setScalar(v reflect.Value, text string) string {
	switch v.Type() {
	case durationType:
		return parseInto(v, text, parseDuration)
	case sizeType:
		return parseInto(v, text, parseSize)
	case percentType:
		return parseInto(v, text, parsePercent)
	case ratioType:
		return parseInto(v, text, parseRatio)
	case amountType:
		return parseInto(v, text, parseAmount)
	case windowType:
		return parseInto(v, text, parseWindow)
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Bool:
		word := lowerBool(text)
		if word != "true" && word != "false" {
			return badBool(text)
		}
		v.SetBool(word == "true")
	case reflect.Int, reflect.Int64:
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return badInteger(text)
		}
		v.SetInt(n)
	default:
		panic("BUG: no scalar of type " + v.Type().String())
	}
	return ""
}

func parseInto[T any](v reflect.Value, text string, parse func(string) (T, string)) string {
	value, problem := parse(text)
	v.Set(reflect.ValueOf(value))
	return problem
}

// lowerBool returns YAML's other spellings of true and false in lower case, and any other text as it is.
func lowerBool(text string) string {
	switch text {
	case "True", "TRUE", "False", "FALSE":
		return strings.ToLower(text)
	}
	return text
}

func badBool(text string) string {
	write := "true or false"
	switch strings.ToLower(text) {
	case "yes", "on", "y", "1", "true", "t", "enabled":
		write = "true"
	case "no", "off", "n", "0", "false", "f", "disabled", "none":
		write = "false"
	}
	return fmt.Sprintf("%s is neither true nor false: use %s", quote(text), write)
}

func badInteger(text string) string {
	if plain := strings.NewReplacer("_", "", ",", "", " ", "").Replace(text); plain != text && isDigits(plain) {
		return fmt.Sprintf("%s is not a whole number: use %s", quote(text), plain)
	}
	if isDigits(strings.TrimPrefix(text, "-")) {
		return fmt.Sprintf("%s is too large", quote(text))
	}
	return fmt.Sprintf("%s is not a whole number: use digits only", quote(text))
}

func isDigits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

func isNumber(s string) bool {
	_, err := strconv.ParseFloat(s, 64)
	return err == nil && strings.Trim(s, "0123456789.-+") == ""
}

// parseDuration reads 250ms, 1m30s, 24h, 7d or 0.
func parseDuration(text string) (time.Duration, string) {
	d, err := duration.Parse(text)
	if err == nil {
		if d < 0 {
			return 0, fmt.Sprintf("%s is negative: use a duration such as 5s", quote(text))
		}
		return d, ""
	}
	if isNumber(text) {
		return 0, fmt.Sprintf("%s has no unit: use %ss (or %sms, %sm, %sh)", quote(text), text, text, text, text)
	}
	if meant := meantDuration(text); meant > 0 {
		return 0, fmt.Sprintf("%s is not a valid duration: use %s", quote(text), printable.ExactDuration(meant))
	}
	return 0, fmt.Sprintf("%s is not a valid duration: use a value such as 250ms, 5s, 1m or 24h", quote(text))
}

// unitWords are the names that people give to units of time.
var unitWords = map[time.Duration]string{
	time.Millisecond:     "ms msec msecs millis millisecond milliseconds",
	time.Second:          "s sec secs second seconds",
	time.Minute:          "m min mins minute minutes",
	time.Hour:            "h hr hrs hour hours hourly",
	24 * time.Hour:       "d day days daily",
	7 * 24 * time.Hour:   "w week weeks weekly",
	30 * 24 * time.Hour:  "mo month months monthly",
	365 * 24 * time.Hour: "y yr year years yearly annual annually",
}

// meantDuration reads "10 sec", "minute" or "daily", for advice. It returns 0 for anything else.
func meantDuration(text string) time.Duration {
	number, word := splitUnit(strings.ToLower(text))
	n, _ := strconv.ParseInt(cmp.Or(number, "1"), 10, 64)
	for unit, words := range unitWords {
		if slices.Contains(strings.Fields(words), word) && n < math.MaxInt64/int64(unit) {
			return time.Duration(n) * unit
		}
	}
	return 0
}

// splitUnit splits "10 sec" into "10" and "sec"; the number is empty if text does not start with one.
func splitUnit(text string) (number, unit string) {
	text = strings.TrimSpace(text)
	i := len(text) - len(strings.TrimLeft(text, "0123456789"))
	return text[:i], strings.TrimSpace(text[i:])
}

var sizeUnits = []struct {
	name  string
	shift uint
}{{"TiB", 40}, {"GiB", 30}, {"MiB", 20}, {"KiB", 10}, {"B", 0}}

var (
	bitUnit  = regexp.MustCompile(`^([kKmMgGtT]?)i?((?i:bits?(/s|ps)?)|bps|b/s)$|^([MG])b$`)
	byteUnit = regexp.MustCompile(`^(?i:[kmgt]?i?(b|bytes?)?(/s|ps)?|(kilo|mega|giga|tera|kibi|mebi|gibi|tebi)bytes?)$`)
)

// bitsAsSize converts a number of bits with a decimal prefix such as M, and rounds to about two digits.
func bitsAsSize(n int64, prefix string) Size {
	power := 0
	if prefix != "" {
		power = 1 + strings.Index("kmgt", strings.ToLower(prefix))
	}
	bytes := min(float64(n)*math.Pow(1000, float64(power))/8, 1<<60)
	for _, u := range sizeUnits {
		if units := bytes / float64(int64(1)<<u.shift); units >= 10 {
			return Size(math.Round(units)) << u.shift
		}
	}
	return Size(math.Ceil(bytes))
}

// parseSize reads 512, 16KiB, 10MiB or 1GiB.
func parseSize(text string) (Size, string) {
	number, unit := splitUnit(text)
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || unit == "" && strings.Contains(text, " ") {
		return 0, fmt.Sprintf("%s is not a valid size: use a whole number and a unit, for example 512, 16KiB, 10MiB or 1GiB", quote(text))
	}
	if unit == "" {
		return Size(n), ""
	}
	if unit[0] == '.' || unit[0] == ',' {
		return 0, fmt.Sprintf("%s is not a valid size: use a whole number, in a smaller unit if necessary", quote(text))
	}
	if m := bitUnit.FindStringSubmatch(unit); m != nil {
		return 0, fmt.Sprintf("%s is in bits, but sizes and rates are in bytes: use %v", quote(text), bitsAsSize(n, m[1]+m[4]))
	}
	for _, u := range sizeUnits {
		if unit == u.name {
			if strings.Contains(text, " ") {
				return 0, fmt.Sprintf("%s is not a valid size: use %s%s, without a space", quote(text), number, unit)
			}
			if n > math.MaxInt64>>u.shift {
				return 0, fmt.Sprintf("%s is too large", quote(text))
			}
			return Size(n << u.shift), ""
		}
		if strings.EqualFold(unit[:1], u.name[:1]) && byteUnit.MatchString(unit) {
			return 0, fmt.Sprintf("%s is not a valid size: use %s%s", quote(text), number, u.name)
		}
	}
	return 0, fmt.Sprintf("%s is not a valid size (the units are KiB, MiB and GiB): use a value such as %sKiB", quote(text), number)
}

// parsePercent reads 20%, 0.5% or 0.
func parsePercent(text string) (Percent, string) {
	number, isPercent := strings.CutSuffix(text, "%")
	f, err := strconv.ParseFloat(number, 64)
	switch {
	case err != nil || !isNumber(number):
		return 0, fmt.Sprintf("%s is not a valid percentage: use a value such as 20%%", quote(text))
	case f < 0 || (isPercent && f > 100):
		return 0, fmt.Sprintf("%s is out of range: use 0%% to 100%%", quote(text))
	case isPercent || f == 0:
		return Percent(f / 100), ""
	case f < 1:
		return 0, fmt.Sprintf("%s has no unit: use %s", quote(text), Percent(f))
	}
	return 0, fmt.Sprintf("%s has no unit: use %s%%", quote(text), number)
}

// parseRatio reads 0.8 or 80%.
func parseRatio(text string) (Ratio, string) {
	if strings.HasSuffix(text, "%") {
		p, problem := parsePercent(text)
		return Ratio(p), problem
	}
	f, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil || strings.Trim(text, "0123456789.-+eE") != "":
		return 0, fmt.Sprintf("%s is not a number from 0 to 1: use a value such as 0.8", quote(text))
	case f >= 10 && f <= 100 && isNumber(text):
		return 0, fmt.Sprintf("%s is more than 1: use %s%%", quote(text), text)
	case f < 0 || f > 1:
		return 0, fmt.Sprintf("%s is out of range: use 0 to 1", quote(text))
	}
	return Ratio(f + 0), "" // not -0
}

// String returns the size as people write it: 512, 16KiB, 10MiB.
func (s Size) String() string {
	for _, u := range sizeUnits[:4] {
		if s != 0 && s%(1<<u.shift) == 0 {
			return strconv.FormatInt(int64(s>>u.shift), 10) + u.name
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

// String returns the share as people write it: 20%.
func (p Percent) String() string {
	return strconv.FormatFloat(math.Round(float64(p)*1e11)/1e9, 'f', -1, 64) + "%"
}

// calendar are the periods that a Window can be.
var calendar = []string{"hour", "day", "week", "month", "year", "never"}

// parseAmount reads 1000, 10GiB or 5%.
func parseAmount(text string) (Amount, string) {
	if hasSizeUnit(text) {
		size, problem := parseSize(text)
		return Amount{Units: int64(size)}, problem
	}
	if !strings.HasSuffix(text, "%") {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return Amount{}, badAmount(text)
		}
		return Amount{Units: n}, ""
	}
	p, problem := parsePercent(text)
	if problem != "" {
		return Amount{}, strings.Replace(problem, "use 0% to 100%", "use more than 0%, up to 100%", 1)
	}
	p = Percent(math.Round(float64(p)*shareUnit) / shareUnit) // as it prints
	if p == 0 {
		return Amount{}, fmt.Sprintf("%s is out of range: use more than 0%%, up to 100%%", quote(text))
	}
	return Amount{Share: p}, ""
}

func badAmount(text string) string {
	if number := strings.TrimSuffix(text, "percent"); number != text && isNumber(strings.TrimSpace(number)) {
		return fmt.Sprintf("%s is neither a number nor a percentage: use %s%%", quote(text), strings.TrimSpace(number))
	}
	if count, per, ok := strings.Cut(text, "/"); ok {
		if n, err := strconv.ParseInt(strings.TrimRight(count, " req"), 10, 64); err == nil { // nginx writes 10r/s
			return fmt.Sprintf("%s is not a whole number: use limit: %d and window: %s", quote(text), min(max(n, 1), maxUnits),
				windowAdvice(cmp.Or(meantDuration(per), time.Second)))
		}
	}
	problem := badInteger(text)
	if strings.HasSuffix(problem, "use digits only") {
		problem += ", or a percentage such as 5%"
	}
	return problem
}

// parseWindow reads a duration such as 1m, or a calendar period such as month.
func parseWindow(text string) (Window, string) {
	if slices.Contains(calendar, text) {
		return Window{Calendar: text}, ""
	}
	d, problem := parseDuration(text)
	if problem == "" {
		return Window{Every: d}, ""
	}
	if nearest(text, []string{"never", "forever", "lifetime", "total"}) != "" {
		return Window{}, quote(text) + " is not a valid window: use never, with algorithm: quota"
	}
	if meant := cmp.Or(meantDuration(text), meantDuration(nearest(text, calendar))); meant > 0 {
		problem = fmt.Sprintf("%s is not a valid window: use %s", quote(text), windowAdvice(meant))
	}
	return Window{}, problem
}

// windowAdvice says how to write a window of length d. Quotas take only calendar periods, other algorithms only durations.
func windowAdvice(d time.Duration) string {
	for _, period := range calendar {
		if meantDuration(period) == d {
			return fmt.Sprintf("%s, or %s with algorithm: quota", printable.ExactDuration(d), period)
		}
	}
	return printable.ExactDuration(d)
}

// String returns the amount as people write it: 1000 or 5%.
func (a Amount) String() string {
	if a.Share != 0 {
		return a.Share.String()
	}
	switch a.Units {
	case Unlimited:
		return "unlimited"
	case ZeroLimit:
		return "0"
	}
	return strconv.FormatInt(a.Units, 10)
}

// Renews reports whether spent units ever come back.
func (w Window) Renews() bool { return w.Calendar != "never" }

// String returns the window as people write it: 1m or month.
func (w Window) String() string {
	if w.Calendar != "" {
		return w.Calendar
	}
	return printable.ExactDuration(w.Every)
}

// yaml11Bool translates the booleans of YAML 1.1, which ratelimit's parser reads.
func yaml11Bool(text string) string {
	switch strings.ToLower(text) {
	case "y", "yes", "on":
		return "true"
	case "n", "no", "off":
		return "false"
	}
	return text
}
