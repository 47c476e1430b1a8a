package api

import "fmt"

// The endpoints that profile the gateway.
var (
	GetCPUProfile = endpoint[CPUProfileQuery, Profile](Spec{
		Pattern: "GET /api/v1/profiles/cpu",
		Role:    Admin,
		Summary: "Record a CPU profile of this gateway, for go tool pprof",
		Slow:    true,
	})

	GetHeapProfile = endpoint[None, Profile](Spec{
		Pattern: "GET /api/v1/profiles/heap",
		Role:    Admin,
		Summary: "Get a heap profile of this gateway, for go tool pprof",
		AtOnce:  1,
	})
)

// Profile is a response in the format of pprof, which is compressed with gzip.
type Profile []byte

const mediaProfile = "application/octet-stream"

// CPUProfileQuery says how long to record.
type CPUProfileQuery struct {
	Seconds uint64 `query:"seconds" default:"30" min:"1" doc:"How long to record, up to 300 seconds."`
}

const maxProfileSeconds = 300

func (q *CPUProfileQuery) validate(*Call) error {
	if q.Seconds > maxProfileSeconds {
		return BadRequest(fmt.Sprintf("seconds must be at most %d.", maxProfileSeconds))
	}
	return nil
}
