package main

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

const (
	chatPath   = "/v1/chat/completions"
	chatUsage  = `{"choices":[],"usage":{"prompt_tokens":5,"completion_tokens":5,"total_tokens":10}}`
	sizeHeader = "X-Message-Size" // of a WebSocket's messages
	feedHeader = "X-Feed"         // key in streamEndpoint.feeds
)

// streamEndpoint answers model calls, and echoes the messages of WebSockets.
type streamEndpoint struct {
	address string
	server  *http.Server
	feeds   sync.Map // from an ID to the channel of its stream's events
}

func startStreamEndpoint() (*streamEndpoint, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	e := &streamEndpoint{address: listener.Addr().String()}
	mux := http.NewServeMux()
	mux.HandleFunc(chatPath, e.chat)
	mux.HandleFunc("/ws", e.echo)
	e.server = &http.Server{Handler: mux}
	go e.server.Serve(listener) //nolint:errcheck // it ends with close
	return e, nil
}

func (e *streamEndpoint) close() { _ = e.server.Close() } // Its clients are gone.

// chat sends the events of the request's feed, if it has one. The client reports any failure.
func (e *streamEndpoint) chat(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	feed, isStream := e.feeds.LoadAndDelete(r.Header.Get(feedHeader))
	if !isStream {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, chatUsage)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	for event := range feed.(chan []byte) {
		_, _ = w.Write(event)
		_ = http.NewResponseController(w).Flush()
	}
	fmt.Fprint(w, "data: "+chatUsage+"\n\ndata: [DONE]\n\n")
}

func (e *streamEndpoint) echo(w http.ResponseWriter, r *http.Request) {
	size, _ := strconv.Atoi(r.Header.Get(sizeHeader))
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	message, reply := textFrame(size, true), textFrame(size, false)
	for err == nil {
		if _, err = io.ReadFull(conn, message); err == nil {
			_, err = conn.Write(reply)
		}
	}
}

// textFrame returns a WebSocket frame with 126 to 65,535 bytes of text. A client's frame has a mask of zeros.
func textFrame(size int, fromClient bool) []byte {
	frame := binary.BigEndian.AppendUint16([]byte{0x81, 126}, uint16(size))
	if fromClient {
		frame[1] |= 0x80
		frame = append(frame, 0, 0, 0, 0)
	}
	return append(frame, strings.Repeat("x", size)...)
}

// readExactly fails unless want comes next. buffer has the same length.
func readExactly(r io.Reader, buffer, want []byte) error {
	if _, err := io.ReadFull(r, buffer); err != nil {
		return err
	}
	if !bytes.Equal(buffer, want) {
		return fmt.Errorf("got %.60q instead of %.60q", buffer, want)
	}
	return nil
}

// echoMessages counts the messages of both directions.
func (s *costSide) echoMessages() (float64, error) {
	message, reply := textFrame(s.Size, true), textFrame(s.Size, false)
	header := http.Header{
		"Connection":            {"Upgrade"},
		"Upgrade":               {"websocket"},
		"Sec-Websocket-Version": {"13"},
		"Sec-Websocket-Key":     {"dGhlIHNhbXBsZSBub25jZQ=="},
		sizeHeader:              {strconv.Itoa(s.Size)},
	}
	return inParallel(func() (float64, error) {
		resp, err := s.send(s.address+"/ws", header, nil)
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		socket, isUpgraded := resp.Body.(io.ReadWriter)
		if !isUpgraded {
			return 0, fmt.Errorf("the upgrade got %s", resp.Status)
		}
		buffer := make([]byte, len(reply))
		echoes, err := s.repeat(func() error {
			if _, err := socket.Write(message); err != nil {
				return err
			}
			return readExactly(socket, buffer, reply)
		})
		return 2 * echoes, err
	})
}

// streamEvents has the endpoint send each event when the previous one has arrived.
func (s *costSide) streamEvents() (float64, error) {
	const (
		head = `data: {"id":"chatcmpl-0a1b2c3d4e5f","object":"chat.completion.chunk","created":1790000000,"model":"large",` +
			`"choices":[{"index":0,"delta":{"content":"`
		tail = `"},"finish_reason":null}],"usage":null}` + "\n\n"
	)
	event := []byte(head + strings.Repeat("x", s.Size-len(head)-len(tail)) + tail)
	call := []byte(`{"messages":[{"role":"user","content":"Hello"}],"model":"large","stream":true}`)
	return inParallel(func() (float64, error) {
		id, feed := rand.Text(), make(chan []byte, 1)
		s.endpoint.feeds.Store(id, feed)
		end := sync.OnceFunc(func() { close(feed) })
		defer end()
		feed <- event
		resp, err := s.send(s.address+chatPath, http.Header{"Content-Type": {"application/json"}, feedHeader: {id}}, call)
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		buffer := make([]byte, len(event))
		count, err := s.repeat(func() error {
			err := readExactly(resp.Body, buffer, event)
			if err == nil {
				feed <- event
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		end()
		_, err = io.Copy(io.Discard, resp.Body)
		return count + 1, err
	})
}
