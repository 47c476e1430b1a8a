package resolved

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"weir/internal/config"
)

// pressure is a backpressure section, with the defaults for what is absent, and the keys that are auto.
type pressure struct {
	config.Backpressure
	autoMin, autoMax            bool
	autoWait, autoLength        bool
	autoTimeout, autoMaxTimeout bool
	autoThreshold               bool
}

var defaultPressure = sync.OnceValue(func() *config.Backpressure {
	b, err := config.ParseBackpressure([]byte("{circuit_breaker: {}, load_shedding: {}}"))
	if err != nil {
		panic("BUG: default backpressure: " + err.Error())
	}
	return b
})

func pressureOf(conf *config.Config) pressure {
	usual := defaultPressure()
	p := pressure{Backpressure: *cmp.Or(conf.Backpressure, usual)}
	p.CircuitBreaker = cmp.Or(p.CircuitBreaker, usual.CircuitBreaker)
	p.LoadShedding = cmp.Or(p.LoadShedding, usual.LoadShedding)
	omits := func(key string) bool { return !conf.Given("backpressure." + key) }
	p.autoMin = omits("concurrency.min")
	p.autoMax = omits("concurrency.max")
	p.autoWait = omits("queue.max_wait")
	p.autoLength = omits("queue.max_length")
	p.autoTimeout = omits("circuit_breaker.timeout")
	p.autoMaxTimeout = omits("circuit_breaker.max_timeout")
	p.autoThreshold = omits("circuit_breaker.failure_threshold")
	return p
}

// ShedsInOrder reports whether a priority is shed only once the lower ones have reached the cap.
func ShedsInOrder(conf *config.Config) bool { return !conf.Given(config.PriorityLevelsKey) }

// IsWritten reports whether conf sets a key such as backpressure.queue.max_wait.
func IsWritten(conf *config.Config, path string) bool { return conf.Given(path) }

// IsNominal reports whether a backpressure key accepts auto, and a JSON value is what the API shows for it while it is auto.
func IsNominal(path string, value json.RawMessage) bool {
	if _, acceptsAuto := AutoPressureKeys(&config.Config{Backpressure: defaultPressure()})[strings.TrimPrefix(path, "backpressure.")]; !acceptsAuto {
		return false
	}
	section, key, _ := strings.Cut(strings.TrimPrefix(path, "backpressure."), ".")
	b, err := config.ParseBackpressure(fmt.Appendf(nil, `{%q: {%q: %s}}`, section, key, value))
	if err != nil || string(value) == `"auto"` || string(value) == "null" {
		return false
	}
	b.CircuitBreaker = cmp.Or(b.CircuitBreaker, defaultPressure().CircuitBreaker)
	b.LoadShedding = cmp.Or(b.LoadShedding, defaultPressure().LoadShedding)
	return reflect.DeepEqual(b.View(), defaultPressure().View())
}

// AutoPressureKeys is [AutoKeys] for the backpressure section, by paths such as queue.max_wait.
func AutoPressureKeys(conf *config.Config) map[string]string {
	all := map[string]string{}
	for _, k := range pressureSection(conf).keys {
		if k.isAuto && hasSectionOf(conf, k) {
			all[strings.TrimPrefix(k.name, "backpressure.")] = k.Auto()
		}
	}
	return all
}
