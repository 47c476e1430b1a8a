package server

import (
	"bytes"
	"net/http"
	"runtime"
	"runtime/pprof"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/backoff"
)

// cpuProfile records until the time is up or the caller leaves.
func cpuProfile(c *api.Call, q api.CPUProfileQuery) (api.Profile, error) {
	var profile bytes.Buffer
	if err := pprof.StartCPUProfile(&profile); err != nil {
		return nil, &api.Problem{
			Status: http.StatusConflict,
			Detail: "A CPU profile is already being recorded, for another request or because WEIR_CPUPROFILE is set.",
		}
	}
	backoff.Sleep(c.Context(), time.Duration(q.Seconds)*time.Second)
	pprof.StopCPUProfile()
	return profile.Bytes(), nil
}

func heapProfile(*api.Call, api.None) (api.Profile, error) {
	runtime.GC() // The profile shows the heap as the last collection found it.
	var profile bytes.Buffer
	err := pprof.WriteHeapProfile(&profile)
	return profile.Bytes(), err
}
