package main

import (
	cryptotls "crypto/tls"
	"fmt"
	"net/http"
)

// bodyBytes returns the size of each response's body, or 0 for the short default response.
func (set settings) bodyBytes() int {
	if set.GRPC {
		return len(message())
	}
	return set.Bytes
}

// checkBodies returns an error if a load received too few bytes for its responses. This also finds failed gRPC calls, which have
// status 200 and no message.
func (set settings) checkBodies(r wrkResult) error {
	if size := int64(set.bodyBytes()); r.Bytes < r.Requests*size {
		return fmt.Errorf("%d responses had only %d bytes, but each must have a body of %d", r.Requests, r.Bytes, size)
	}
	return nil
}

// checkStatus sends one request and checks its exact status. wrk can't tell 200 from a redirect, or 429 from another error.
func (set settings) checkStatus(address string) error {
	var conf *cryptotls.Config
	if set.TLS {
		conf = fullHandshake
	}
	c, err := dial(address, conf)
	if err != nil {
		return err
	}
	defer c.Close()
	if set.Refuse {
		return expectStatus(c, http.StatusTooManyRequests)
	}
	return askOnce(c)
}

func noErrors(r wrkResult) error {
	if r.NonOK > 0 || r.SocketErrors > 0 {
		return fmt.Errorf("%d of %d answers were not 2xx, %d socket errors", r.NonOK, r.Requests, r.SocketErrors)
	}
	return nil
}

func nearlyAllRefused(r wrkResult) error {
	if r.SocketErrors > 0 || r.NonOK*1000 < r.Requests*999 {
		return fmt.Errorf("only %d of %d answers were refusals, %d socket errors", r.NonOK, r.Requests, r.SocketErrors)
	}
	return nil
}
