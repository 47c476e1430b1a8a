package relay

import (
	"net/http"

	"weir/internal/net/grpc"
	"weir/internal/net/http1"
)

// watchWeb begins to look for the status of a gRPC-Web response. A call that fails at once has it in the head.
// A body with a content coding is not searched.
func (r *Relay) watchWeb(head *http1.Head) {
	contentType, _ := head.Lookup("content-type")
	if !grpc.IsWebType(http1.View(contentType)) || head.Status != http.StatusOK {
		return
	}
	if status, ok := head.Lookup("grpc-status"); ok {
		r.WebCode = grpc.ParseCode(http1.View(status))
	} else if _, encoded := head.Lookup("content-encoding"); !encoded {
		r.web = grpc.NewWebStatus(http1.View(contentType))
	}
}
