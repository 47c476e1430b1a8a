package main

import (
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go/http3"
)

// runH3load loads address for d over HTTP/3, with as many connections and streams as the HTTP/2 load has. It prints how many
// requests were answered, and fails unless all got 200.
func runH3load(ctx context.Context, address string, d time.Duration) error {
	end := time.Now().Add(d)
	ctx, cancel := context.WithDeadline(ctx, end.Add(10*time.Second))
	defer cancel()
	var answered atomic.Int64
	failures := make([]error, h2Conns*h2Streams)
	var all sync.WaitGroup
	for c := range h2Conns {
		conn := &http3.Transport{
			TLSClientConfig:    &cryptotls.Config{InsecureSkipVerify: true, ServerName: "api.example.com"},
			DisableCompression: true,
		}
		defer func() { _ = conn.Close() }() // the load is over
		for s := range h2Streams {
			failure := &failures[c*h2Streams+s]
			all.Go(func() {
				for *failure == nil && time.Now().Before(end) {
					*failure = askHTTP3(ctx, conn, address)
					answered.Add(1)
				}
			})
		}
	}
	all.Wait()
	fmt.Println(answered.Load())
	return errors.Join(failures...)
}

func askHTTP3(ctx context.Context, conn *http3.Transport, address string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+requestPath, nil)
	if err != nil {
		return err
	}
	for _, h := range requestHeaders {
		if h.name == "Host" {
			req.Host = h.value
		} else {
			req.Header.Set(h.name, h.value)
		}
	}
	resp, err := conn.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}
