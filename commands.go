package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"weir/cluster"
	"weir/config"
	"weir/gateway"
)

func runCommand() *cobra.Command {
	var localAdmin string
	c := &cobra.Command{
		Use: "run", Short: "Start the gateway",
		Args: args(func(_ *cobra.Command, a []string) error {
			if len(a) > 0 {
				return fmt.Errorf("unexpected argument %q: name the configuration with -c FILE", a[0])
			}
			return nil
		}),
		Long: `Start the gateway. Without -c it reads config.yaml, here or in /etc/weir. If there is none, it runs a built-in example
on 127.0.0.1:8000.

It reloads when the file changes, on SIGHUP, and by POST /api/v1/config/reload; a file with faults changes nothing.
SIGTERM and SIGINT finish what is in flight and exit.`,
		Example: "  weir run\n  weir run -c config.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if host, _, _ := net.SplitHostPort(localAdmin); localAdmin != "" && !isLoopback(host) {
				return usageError{fmt.Errorf("run: --local-admin %q is not a loopback address with a port, such as 127.0.0.1:8090", localAdmin)}
			}
			source, err := findConfig(cmd)
			if errors.Is(err, errNoConfig) {
				source = exampleSource()
			} else if err != nil {
				return err
			}
			return run(cmd.Context(), source, localAdmin)
		},
	}
	configFlag(c)
	c.Flags().StringVar(&localAdmin, "local-admin", "", "also serve the admin API at this loopback address, without TLS")
	return c
}

func keygenCommand() *cobra.Command {
	return &cobra.Command{
		Use: "keygen", Short: "Make a key for cluster.key", Args: args(cobra.NoArgs),
		Long:    "Write 32 random bytes in base64: the key with which the gateways of a cluster encrypt what they tell each other.",
		Example: "  export WEIR_CLUSTER_KEY=$(weir keygen)",
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), cluster.NewKey()) //nolint:errcheck // nobody is there to be told
			return nil
		},
	}
}

func explainCommand() *cobra.Command {
	var remote string
	var headers []string
	var asJSON bool
	var api apiFlags
	c := &cobra.Command{
		Use: "explain METHOD URL", Short: "Say what would become of a request", Args: args(cobra.ExactArgs(2)),
		Long: `Say what would become of a request: which route takes it and why, its dimensions, every policy with what remains, and the
state of the pools. Nothing is sent and nothing is spent. With -c the file is asked, with --admin a running gateway. What
belongs to a listener (redirect_https, size and connection limits) is not looked at.`,
		Example: `  weir explain -c config.yaml GET http://localhost:8000/limited/a -H 'X-Api-Key: demo'
  weir explain --admin http://127.0.0.1:8080 GET http://localhost:8000/limited/a`,
		RunE: func(cmd *cobra.Command, a []string) error {
			header, err := parseHeaders(headers)
			if err != nil {
				return err
			}
			var e *gateway.Explanation
			if cmd.Flags().Changed("admin") && cmd.Flags().Changed("config") {
				return usageError{errors.New("explain: -c asks a file and --admin a running gateway: give one of them")}
			}
			if cmd.Flags().Changed("admin") {
				e = new(gateway.Explanation)
				err = api.call(cmd.Context(), http.MethodPost, "/api/v1/explain", map[string]any{"method": a[0], "url": a[1], "headers": header, "remote": remote}, e)
			} else {
				e, err = explainFile(cmd, gateway.Question{Method: a[0], URL: a[1], Header: header, Remote: remote})
			}
			if err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), e)
			}
			return printExplanation(cmd.OutOrStdout(), e)
		},
	}
	configFlag(c)
	api.add(c)
	c.Flags().StringArrayVarP(&headers, "header", "H", nil, "header field, as curl takes it")
	c.Flags().StringVar(&remote, "remote", "", "address of the client (default 127.0.0.1)")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func explainFile(cmd *cobra.Command, q gateway.Question) (*gateway.Explanation, error) {
	source, err := findConfig(cmd)
	if err != nil {
		return nil, err
	}
	conf, err := source.load()
	if err != nil {
		return nil, err
	}
	snap, gw, err := compile(conf)
	if err != nil {
		return nil, err
	}
	defer snap.Discard()
	e, err := gw.Explain(snap, q)
	if err != nil {
		return nil, err
	}
	for _, p := range e.Pools {
		for i := range p.Endpoints {
			p.Endpoints[i].State = "not probed"
		}
	}
	return e, nil
}

func parseHeaders(lines []string) (http.Header, error) {
	h := http.Header{}
	for _, l := range lines {
		name, value, ok := strings.Cut(l, ":")
		if !ok || strings.TrimSpace(name) == "" {
			return nil, usageError{fmt.Errorf("header %q: write 'Name: value'", l)}
		}
		h.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	return h, nil
}

func reloadCommand() *cobra.Command {
	var api apiFlags
	c := &cobra.Command{
		Use: "reload", Short: "Make a running gateway read its file again", Args: args(cobra.NoArgs),
		Example: "  weir reload --admin http://127.0.0.1:8080",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var answer reloaded
			if err := api.call(cmd.Context(), http.MethodPost, "/api/v1/config/reload", nil, &answer); err != nil {
				return err
			}
			printWarnings(cmd.ErrOrStderr(), answer.Warnings)
			fmt.Fprintf(cmd.OutOrStdout(), "reloaded, configuration %s\n", answer.Hash)
			return nil
		},
	}
	api.add(c)
	return c
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the version", Args: args(cobra.NoArgs), Example: "  weir version",
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "weir %s %s %s/%s\n", buildVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
		},
	}
}

func schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use: "schema", Short: "Print the JSON Schema of the configuration", Args: args(cobra.NoArgs), Example: "  weir schema > weir.schema.json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(config.Schema())
			return err
		},
	}
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}
