package cli

import (
	_ "embed"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/app"
	"weir/internal/base/system"
	"weir/internal/config"
	"weir/internal/files/store"
)

// starter is the built-in example, and what weir init writes.
//
//go:embed starter.yaml
var starter string

const exampleName = "<built-in example>"

// exampleText returns the built-in example. Port 8080 is often taken on a developer's machine; then the admin API gets a free one.
func exampleText() []byte {
	text := starter
	if ln, err := net.Listen("tcp", defaultAdmin); err == nil {
		ln.Close() //nolint:errcheck // it served nobody
	} else {
		text = strings.Replace(text, defaultAdmin, "127.0.0.1:0", 1)
	}
	return []byte(text)
}

// printNextSteps says what to type once the built-in example is running.
func printNextSteps(admin string) {
	flag := ""
	if admin != defaultAdmin {
		flag = " --admin " + admin
	}
	fmt.Fprintf(os.Stderr, `
No config.yaml was found here or in %[3]s, so the built-in example is running. In another terminal, try:

  curl -i http://127.0.0.1:8000/hello        # echoes your request
  curl -i http://127.0.0.1:8000/limited/x    # repeat it: over 5 requests in 10 s get 429
  %[1]s status%[2]s

To put your own API behind it, stop it with Ctrl-C, then:

  %[1]s init    # writes this example to config.yaml for you to edit
  %[1]s run

`, os.Args[0], flag, system.ConfigDir())
	if _, err := os.Stat("config.yml"); err == nil {
		fmt.Fprintf(os.Stderr, "config.yml was not read. To use it: %s run -c config.yml\n\n", os.Args[0])
	}
}

func runCommand() *cobra.Command {
	var localAdmin, secret string
	c := &cobra.Command{
		Use: "run", Short: "Start the gateway",
		Args: args(func(_ *cobra.Command, a []string) error {
			if len(a) > 0 {
				return fmt.Errorf("unexpected argument %q: specify the configuration file with -c FILE", a[0])
			}
			return nil
		}),
		Long: `Start the gateway. Without -c, it reads config.yaml from the current directory or ` + system.ConfigDir() + `.
If neither file exists, it runs a built-in example on 127.0.0.1:8000.

The gateway reloads when the file changes, on SIGHUP, and on POST /api/v1/config/reload. An invalid file is not applied.
On SIGTERM or SIGINT, the gateway finishes in-flight requests and then exits.

With --config-secret, a gateway in a Kubernetes pod takes its configuration from a Secret, and reloads when that changes.

` + precedence,
		Example: "  weir run\n  weir run -c config.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if host, _, _ := net.SplitHostPort(localAdmin); localAdmin != "" && !isLoopback(host) {
				return usageError{fmt.Errorf("run: --local-admin %q is not a loopback address with a port, such as 127.0.0.1:8090", localAdmin)}
			}
			if cmd.Flags().Changed("config-secret") {
				return runFromSecret(cmd, secret, localAdmin)
			}
			source, err := findConfig(cmd)
			example := errors.Is(err, errNoConfig)
			o := app.Options{Source: source, Version: cmd.Root().Version, LocalAdmin: localAdmin}
			if example {
				o.Source.Name, o.Source.Text, o.Ready = exampleName, exampleText(), printNextSteps
			} else if err != nil {
				return err
			}
			return explainConflict(app.Run(cmd.Context(), o), example)
		},
	}
	configFlag(c)
	c.Flags().StringVar(&localAdmin, "local-admin", "", "also serve the admin API at this loopback address, without TLS")
	c.Flags().StringVar(&secret, "config-secret", "", "watch this Kubernetes Secret in the pod's namespace for the configuration, instead of a file")
	return c
}

// secretName matches the names that Kubernetes allows for a Secret.
var secretName = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$`)

func runFromSecret(cmd *cobra.Command, name, localAdmin string) error {
	if cmd.Flags().Changed("config") {
		return usageError{errors.New("run: specify the configuration with -c or with --config-secret, not both")}
	}
	if !secretName.MatchString(name) {
		return usageError{fmt.Errorf("run: --config-secret %q is not a valid Secret name: use up to 253 lowercase letters, digits, - and ., without a namespace", name)}
	}
	o := app.Options{Source: config.Source{Flags: cmd.Flags()}, Version: cmd.Root().Version, LocalAdmin: localAdmin}
	return explainConflict(app.RunFromSecret(cmd.Context(), name, o), false)
}

// explainConflict adds the cause and advice to a startup error, if another process has the data directory or an address.
func explainConflict(err error, example bool) error {
	advice := "to run a second gateway, give it its own node.data_dir, admin.address and listener addresses"
	if example {
		advice = "to use other ports or another node.data_dir, run weir init and edit the config.yaml that it writes"
	}
	if locked, ok := errors.AsType[store.InUseError](err); ok {
		return fmt.Errorf("another gateway is already running and has locked %s: stop that gateway first\n%s", locked.Path, advice)
	}
	if system.IsAddressInUse(err) {
		return fmt.Errorf("%w\nanother gateway or program is already listening there: stop it, or choose a free port\n%s", err, advice)
	}
	return err
}
