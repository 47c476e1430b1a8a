package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"

	"weir/internal/config"
	"weir/internal/files/textfile"
)

// Limits on request bodies, in bytes.
const (
	MaxJSON   = 64 << 10
	MaxConfig = 16 << 20        // a configuration file of about 50,000 routes
	MaxBackup = MaxSlowResponse // a backup of the control store: whatever a client can save
)

// yamlMedia are the media types of a configuration file: those of YAML, and what clients such as curl -d send by default.
var yamlMedia = []string{
	"application/yaml", "application/x-yaml", "text/yaml", "text/x-yaml", "text/plain",
	"application/octet-stream", "application/x-www-form-urlencoded", "",
}

// anyMedia allows every Content-Type.
const anyMedia = "*/*"

// read returns r's body, if it fits limit and has one of the media types.
func read(w http.ResponseWriter, r *http.Request, limit int64, media []string) ([]byte, error) {
	if err := checkMedia(w, r, media); err != nil {
		return nil, err
	}
	return readAny(w, r, limit)
}

// checkMedia refuses a body that has none of the media types. The type "" allows a missing Content-Type.
func checkMedia(w http.ResponseWriter, r *http.Request, media []string) error {
	sent := r.Header.Get("Content-Type")
	if slices.Contains(media, sent) {
		return nil
	}
	got, _, err := mime.ParseMediaType(sent)
	readable := err == nil || sent == ""
	if slices.Contains(media, anyMedia) || readable && slices.Contains(media, got) {
		return nil
	}
	w.Header().Set("Accept", strings.Join(media, ", "))
	detail := fmt.Sprintf("Content-Type must be %s, not %s.", strings.Join(media, " or "), Quote(sent))
	return &Problem{Status: http.StatusUnsupportedMediaType, Detail: detail}
}

// maxDiscarded is the largest refused body that is still read. If a connection closes with such a body unread, net/http resets
// it at once, and the client may never see the response.
const maxDiscarded = 256 << 10

func readAny(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength > limit {
		if r.ContentLength <= maxDiscarded && r.Header.Get("Expect") == "" {
			_, _ = io.Copy(io.Discard, r.Body)
		}
		return nil, bodyTooLarge(limit)
	}
	body, err := readAll(w, r, limit)
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return nil, bodyTooLarge(limit)
	}
	if err != nil {
		return nil, unreadableBody(err)
	}
	return body, nil
}

// asText decodes a request body.
func asText(body []byte) ([]byte, error) {
	text, err := textfile.Decode(body)
	if err != nil {
		return nil, unreadableBody(err)
	}
	return text, nil
}

func unreadableBody(err error) error {
	return BadRequest("The body could not be read: " + err.Error() + ".")
}

// readAll allocates a small body of known length at once. A large one grows only as its bytes arrive.
func readAll(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength <= 0 || r.ContentLength > MaxJSON {
		return io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	}
	body := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, body)
	return body, err
}

// readNothing accepts only an empty body or {}.
func readNothing(w http.ResponseWriter, r *http.Request) error {
	body, err := readAny(w, r, MaxJSON)
	if err == nil {
		body, err = asText(body)
	}
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	if err := decodeJSON(body, &struct{}{}); err != nil {
		return BadRequest("This operation does not accept a request body.", place(body, err))
	}
	return nil
}

// trailingError says where a second value begins.
type trailingError struct{ offset int64 }

func (trailingError) Error() string { return "unexpected data after the JSON value" }

func decodeJSON(body []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if d.InputOffset() == int64(len(body)) { // Token would grow the decoder's buffer to find that out.
		return nil
	}
	if _, err := d.Token(); err != io.EOF {
		return trailingError{d.InputOffset()}
	}
	return nil
}

// place turns an error of decodeJSON into a fault with line and column.
func place(body []byte, err error) config.Fault {
	f := config.Fault{Message: strings.TrimPrefix(err.Error(), "json: ")}
	offset := int64(-1)
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	var trailing trailingError
	switch {
	case errors.As(err, &syntax):
		offset = syntax.Offset
	case errors.As(err, &kind):
		offset = kind.Offset
		f.Path = kind.Field
		f.Message = fmt.Sprintf("must be %s, not %s", kind.Type, kind.Value)
	case errors.As(err, &trailing):
		offset = trailing.offset
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		offset = int64(len(body))
		f.Message = "the JSON value is incomplete"
	}
	if offset >= 0 && offset <= int64(len(body)) {
		before := body[:offset]
		f.Line = 1 + bytes.Count(before, []byte{'\n'})
		f.Col = max(1, len(before)-(bytes.LastIndexByte(before, '\n')+1))
	}
	return f
}
