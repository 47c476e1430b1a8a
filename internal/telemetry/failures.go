package telemetry

// Failure says why a request failed.
type Failure uint8

// The causes of failures.
const (
	ErrorResponse Failure = iota // an endpoint sent a 5xx, or the gRPC status that corresponds to one
	NoResponse                   // no endpoint was available, or it did not send a whole response in time
	GatewayError                 // the gateway could not do its own part
	failureCauses
)

var failureNames = [failureCauses]string{"error_response", "no_response", "gateway"}

// Failures counts failed requests by [Failure].
type Failures [failureCauses]uint64

// Total returns the failures of all causes.
func (f Failures) Total() (n uint64) {
	for _, count := range f {
		n += count
	}
	return n
}

// Fail counts a failed request. Call it after Observe.
func (r *Route) Fail(cause Failure) { r.failures[cause].Add(1) }

func (r *Route) failed() (f Failures) {
	for cause := range f {
		f[cause] = r.failures[cause].Load()
	}
	return f
}
