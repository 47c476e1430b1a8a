package cli

import (
	"bufio"
	"bytes"
	"context"
	cryptotls "crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/config/resolved"
	"weir/internal/control"
	"weir/internal/control/overlay"
	"weir/internal/files/store"
	"weir/tls"
)

func configCommand() *cobra.Command {
	var gw apiFlags
	var asJSON, changed bool
	c := &cobra.Command{
		Use: "config [FILE]", Short: "Print the effective configuration and the source of each value", Args: args(cobra.MaximumNArgs(1)),
		Long: `Print the configuration that weir run would use, and the source of each value. Secrets are hidden.
For a key that is auto, the comment says what applies.
Changes made through the API are included. They are read from control.db, or from the gateway if it is running.
With --admin, print what a running gateway uses instead. $WEIR_ADMIN does the same, unless you give a file or an override flag.

` + precedence,
		Example: "  weir config --changed\n  WEIR_NODE_NAME=gw-1 weir config -c config.yaml --json\n  weir config --admin http://127.0.0.1:8080",
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			var settings []config.Setting
			switch {
			case !asksGateway(cmd, a...):
				settings, err = fileSettings(cmd, a, gw.token)
			case namesConfig(cmd, a...):
				err = usageError{errors.New("config: --admin queries a running gateway, so it can't be used with a configuration file or override flags")}
			default:
				settings, err = gatewaySettings(cmd.Context(), &gw)
			}
			if err != nil {
				return err
			}
			settings = slices.DeleteFunc(settings, func(s config.Setting) bool { return changed && s.Source == "default" })
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), settings)
			}
			w := bufio.NewWriter(cmd.OutOrStdout())
			for _, s := range settings {
				fmt.Fprintln(w, settingLine(s))
			}
			return w.Flush()
		},
	}
	configFlag(c)
	gw.add(c)
	c.Flag("admin").DefValue = "" // the default is the file
	c.Flags().BoolVar(&changed, "changed", false, "omit default values")
	jsonFlag(c, &asJSON)
	return c
}

// settingLine prints an automatic key with the value that usually applies, because scripts read that column.
func settingLine(s config.Setting) string {
	value, comment := fmt.Sprint(s.Value), s.Source
	_, isText := s.Value.(string)
	if s.Auto != "" {
		value, _, _ = strings.Cut(s.Auto, ", ")
		comment += ", auto: " + s.Auto
		_, err := strconv.Atoi(value)
		isText = err != nil
	}
	if isText {
		value = strconv.Quote(value)
	}
	return fmt.Sprintf("%-56s # %s", s.Key+": "+value, comment)
}

func gatewaySettings(ctx context.Context, gw *apiFlags) (settings []config.Setting, err error) {
	reply, err := send(ctx, gw, api.ListSources, api.None{})
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(reply.Body))
	d.UseNumber() // a float64 would print a million as 1e+06
	err = d.Decode(&settings)
	return settings, err
}

// fileSettings returns the file's settings with the store's over them. It prints notes and warnings to standard error.
func fileSettings(cmd *cobra.Command, named []string, token string) ([]config.Setting, error) {
	conf, _, err := loadConfig(cmd, named...)
	if errors.Is(err, errNoConfig) {
		conf, err = config.Source{Name: exampleName, Text: []byte(starter), Flags: cmd.Flags()}.Load()
	}
	if err != nil {
		return nil, err
	}
	settings, ignored := conf.Settings()
	for _, note := range ignored {
		cmd.PrintErrln("note:", note)
	}
	state, err := storedState(cmd, conf, token)
	if err != nil {
		cmd.PrintErrln("warning: cannot read the control store, so values set through the API are omitted:", err)
	}
	if state == nil {
		resolved.Describe(conf, settings)
		return settings, nil
	}
	layer := overlay.Offline(conf, state)
	settings, _ = layer.Settings()
	for _, m := range layer.Misfits() {
		cmd.PrintErrf("warning: %s from change %d is incompatible with this configuration file: %s\n", m.Key, m.Revision, m.Reason)
	}
	return settings, nil
}

// storedState returns what the gateway of conf knows of its store, or nil if it has stored nothing.
func storedState(cmd *cobra.Command, conf *config.Config, token string) (state *control.State, err error) {
	if err := conf.CheckDataDir(); err != nil {
		return nil, err
	}
	path, shared := filepath.Join(conf.Node.DataDir, "control.db"), conf.Control.Backend() != "file"
	if err = fs.ErrNotExist; conf.Node.DataDir != "" {
		state, err = control.ReadFile(path)
	}
	switch {
	case errors.Is(err, store.ErrLocked):
		if state, err = askForState(cmd.Context(), conf, token); err != nil {
			err = fmt.Errorf("a running gateway has %s open, so use --admin with that gateway's address; the request to %s failed: %w", path, conf.Admin.Address, err)
		}
	case errors.Is(err, fs.ErrNotExist) && shared:
		err = errors.New("node.data_dir has no copy of the control store: use --admin to query a running gateway")
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil && shared:
		cmd.PrintErrf("note: control store values come from %s, a local copy as of change %d\n", path, state.Revision)
	}
	return state, err
}

// askForState fetches the store's content from the admin address in conf.
// The gateway's own settings would not do: they lack edits that it has not loaded, and this command's flags.
func askForState(ctx context.Context, conf *config.Config, token string) (*control.State, error) {
	host, port, _ := net.SplitHostPort(conf.Admin.Address) // Load has checked it
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	gw := apiFlags{accessFlags: accessFlags{token: token}, admin: net.JoinHostPort(host, port)}
	var pinned *cryptotls.Config
	for _, t := range conf.Admin.Tokens {
		if gw.token == "" && t.Role == "admin" {
			gw.token = string(t.Token)
		}
	}
	if conf.Admin.Cert != "" {
		pair, err := tls.LoadKeyPair(tls.Pair{Cert: conf.Admin.Cert, Key: conf.Admin.Key})
		if err != nil {
			return nil, err
		}
		// The certificate rarely names the listen address, so it is pinned instead.
		gw.admin = "https://" + gw.admin
		pinned = &cryptotls.Config{InsecureSkipVerify: true, VerifyConnection: func(s cryptotls.ConnectionState) error {
			if !s.PeerCertificates[0].Equal(pair.Leaf) {
				return errors.New("the gateway's certificate does not match admin.cert")
			}
			return nil
		}}
	}
	client, err := gw.connect()
	if err != nil {
		return nil, err
	}
	client.HTTP = singleUseClient(pinned)
	backup, err := api.BackupStore.Call(ctx, client, api.None{})
	if err != nil {
		return nil, err
	}
	return backup.State()
}
