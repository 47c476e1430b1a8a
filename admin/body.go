package admin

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

	"weir/config"
	"weir/internal/textfile"
)

const (
	maxJSON = 64 << 10 // bytes of a JSON body
	maxYAML = 16 << 20 // bytes of a config file: about 50,000 routes
)

// read returns r's body as UTF-8, if it fits limit and has one of the media types. The type "" allows a missing Content-Type.
func read(w http.ResponseWriter, r *http.Request, limit int64, media ...string) ([]byte, error) {
	got, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if (err != nil && got+r.Header.Get("Content-Type") != "") || !slices.Contains(media, got) {
		w.Header().Set("Accept", strings.Join(media, ", "))
		return nil, problem{Status: http.StatusUnsupportedMediaType,
			Detail: fmt.Sprintf("Content-Type must be %s, not %s.", strings.Join(media, " or "), quote(r.Header.Get("Content-Type")))}
	}
	return readAny(w, r, limit)
}

func readAny(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return nil, problem{Status: http.StatusRequestEntityTooLarge, Detail: fmt.Sprintf("The body is larger than %d bytes.", limit)}
	}
	if err == nil {
		body, err = textfile.Decode(body)
	}
	if err != nil {
		return nil, badRequest("The body could not be read: " + err.Error() + ".")
	}
	return body, nil
}

// readNothing accepts only an empty body or {}.
func readNothing(w http.ResponseWriter, r *http.Request) error {
	body, err := readAny(w, r, maxJSON)
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	if err := decode(body, &struct{}{}); err != nil {
		return badRequest("This call takes no body.", place(body, err))
	}
	return nil
}

// trailingError says where a second value begins.
type trailingError struct{ offset int64 }

func (trailingError) Error() string { return "there is more after the JSON value" }

func decode(body []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return trailingError{d.InputOffset()}
	}
	return nil
}

// place turns an error of decode into a fault with line and column.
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
		offset, f.Path = kind.Offset, kind.Field
		f.Message = fmt.Sprintf("must be %s, not %s", kind.Type, kind.Value)
	case errors.As(err, &trailing):
		offset = trailing.offset
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		f.Message, offset = "the JSON value is not complete", int64(len(body))
	}
	if offset >= 0 && offset <= int64(len(body)) {
		before := body[:offset]
		f.Line = 1 + bytes.Count(before, []byte{'\n'})
		f.Col = max(1, len(before)-(bytes.LastIndexByte(before, '\n')+1))
	}
	return f
}
