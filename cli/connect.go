package cli

import (
	"cmp"
	"errors"
	"os"
	"strings"

	"weir/internal/api"
	"weir/internal/textfile"
)

// connect returns a client for the gateway that the flags name. It opens no connection.
func (f *apiFlags) connect() (*api.Client, error) {
	token, err := textfile.Secret(cmp.Or(f.token, os.Getenv("WEIR_TOKEN")))
	if err != nil || strings.ContainsAny(token, "\r\n") {
		return nil, errors.New("the admin token must be one line of text: check --token or WEIR_TOKEN, and save its file as UTF-8")
	}
	return &api.Client{Address: f.admin, Token: token, Note: f.note}, nil
}
