package cli

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/files/textfile"
)

func apiKeysCommand() *cobra.Command {
	c := apiKeysListCommand()
	c.Use = "api-keys"
	c.Aliases = nil
	c.Short = "Create, list, rotate and revoke customers' API keys"
	c.Args = args(unknownCommand)
	c.Example = "  weir api-keys create --customer acme\n  weir api-keys list --customer acme\n  weir api-keys revoke ID"
	c.AddCommand(apiKeysCreateCommand(), apiKeysListCommand(), apiKeysRevokeCommand(), apiKeysRotateCommand(), apiKeysImportCommand(),
		apiKeysGenerateCommand())
	return c
}

// idOf returns the id of what the user named: an id, a key, or - for a key on standard input. A key never leaves this process.
func idOf(cmd *cobra.Command, text string) (string, error) {
	const maxInput = 4 << 10
	if text == "-" {
		input, err := readInput(cmd, text, maxInput)
		if err != nil {
			return "", err
		}
		if text, err = textfile.Secret(string(input)); err != nil {
			return "", fmt.Errorf("standard input: %w", err)
		}
		if strings.Contains(text, "\n") {
			return "", usageError{errors.New("standard input has several lines: pass one API key at a time")}
		}
	}
	if text == "" {
		return "", usageError{errors.New("specify a key ID or the API key itself")}
	}
	if customer.IsID(text) {
		return strings.ToLower(text), nil
	}
	return customer.HashOf(text).ID(), nil
}

func addKeyRows(w *table, keys []api.APIKey, withCustomer bool) {
	row := func(cells ...any) {
		if !withCustomer {
			cells = slices.Delete(cells, 1, 2)
		}
		w.row(cells...)
	}
	row("KEY ID", "CUSTOMER", "NAME", "STATE", "SCOPES", "EXPIRES", "LAST USED", "SOURCE")
	for _, k := range keys {
		state := k.State
		if k.ReplacedBy != "" {
			state += ", replaced by " + k.ReplacedBy
		}
		if len(k.Warnings) > 0 {
			state = k.Warnings[0]
		}
		scopes := cmp.Or(strings.Join(k.Scopes, " "), "-")
		row(k.ID, k.Customer, cmp.Or(k.Name, "-"), state, scopes, moment(k.Expires, "never"), moment(k.LastUsed, "never"), k.Source)
	}
}

func apiKeysListCommand() *cobra.Command {
	var gw apiFlags
	var q api.APIKeysQuery
	var pages pageFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List API keys with their IDs and when they were last used", Args: args(cobra.NoArgs),
		Example: "  weir api-keys list --customer acme\n  weir api-keys list --state active --all",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if strings.HasPrefix(q.Search, customer.Prefix) && customer.Generated(q.Search) {
				q.Search = customer.HashOf(q.Search).ID()
			}
			all := api.APIKeyPage{Keys: []api.APIKey{}}
			all.Next, err = pages.each(func(paging api.Paging) (int, string, error) {
				q.Paging = paging
				reply, err := sendCustomers(cmd.Context(), &gw, api.ListAPIKeys, q)
				all.Keys = append(all.Keys, reply.Value.Keys...)
				return len(reply.Value.Keys), reply.Value.Next, err
			})
			if err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), all)
			}
			defer printMore(cmd, all.Next)
			w := newTable(cmd.OutOrStdout())
			addKeyRows(w, all.Keys, true)
			return w.flush()
		},
	}
	gw.add(c)
	pages.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&q.Customer, "customer", "", "list only this customer's keys")
	c.Flags().StringVar(&q.Search, "search", "", "list only keys whose ID, name or customer contains this text")
	c.Flags().StringVar(&q.State, "state", "", "list only keys in this state: active, expired or revoked")
	return c
}

// printIssued puts the key alone on standard output, so that a script can take it.
func printIssued(cmd *cobra.Command, reply api.Reply[api.IssuedKey], asJSON bool) (err error) {
	k := reply.Value
	printNotes(cmd, k.Warnings)
	if asJSON {
		err = writeBody(cmd.OutOrStdout(), reply.Body)
	} else {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), k.Key)
	}
	if err != nil {
		return fmt.Errorf("the key was created but could not be printed (run weir api-keys revoke %s to revoke it): %w", k.ID, err)
	}
	cmd.PrintErrf("created key %s for %s; it will not be shown again\n", k.ID, oneLine(k.Customer))
	if !k.Expires.IsZero() {
		cmd.PrintErrf("key %s is valid until %s\n", k.ID, moment(k.Expires, ""))
	}
	if old := k.Replaces; old != nil && old.State == api.KeyActive {
		cmd.PrintErrf("key %s is valid until %s\n", old.ID, moment(old.Expires, "it is revoked"))
	} else if old != nil {
		cmd.PrintErrf("key %s is %s\n", old.ID, old.State)
	}
	return nil
}

func apiKeysCreateCommand() *cobra.Command {
	var gw apiFlags
	var key api.NewAPIKey
	var asJSON bool
	c := &cobra.Command{
		Use: "create --customer NAME", Short: "Create an API key and print it once", Args: args(cobra.NoArgs),
		Long: "Create an API key. Only the key is printed to standard output. Gateways store just its hash, so it can't be shown again.",
		Example: `  weir api-keys create --customer acme
  weir api-keys create --customer acme --name ci --scopes orders:read --expires 90d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if key.Customer == "" {
				return usageError{errors.New("create: specify the key's owner with --customer NAME")}
			}
			reply, err := sendCustomers(cmd.Context(), &gw, api.CreateAPIKey, api.APIKeyCreation{Body: key})
			if err != nil {
				return withoutPositions(err)
			}
			return printIssued(cmd, reply, asJSON)
		},
	}
	gw.add(c)
	gw.addChange(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&key.Customer, "customer", "", "the customer that the key belongs to")
	c.Flags().StringVar(&key.Name, "name", "", "label to distinguish this key from the customer's other keys")
	c.Flags().StringSliceVar(&key.Scopes, "scopes", nil, "comma-separated scopes to grant to the key")
	c.Flags().StringVar(&key.Expires, "expires", "", "when the key expires: a date (00:00 in usage.timezone), a timestamp, or a duration such as 90d (default never)")
	return c
}

func apiKeysRevokeCommand() *cobra.Command {
	var how api.Revocation
	var gw apiFlags
	c := &cobra.Command{
		Use: "revoke ID", Short: "Revoke an API key", Args: args(cobra.ExactArgs(1)),
		Long: "Revoke an API key, even one defined in the configuration file. Pass the " +
			"key's ID, the key itself, or - to read the key from standard input.",
		Example: "  weir api-keys revoke ID --note 'found in a public repository'\n  weir api-keys revoke - < leaked.txt",
		RunE: func(cmd *cobra.Command, a []string) error {
			id, err := idOf(cmd, a[0])
			if err != nil {
				return err
			}
			revocation := api.APIKeyRevocation{APIKeyPath: api.APIKeyPath{ID: id}}
			if how.Customer != "" {
				revocation.Body = &how
			}
			reply, err := sendCustomers(cmd.Context(), &gw, api.RevokeAPIKey, revocation)
			if err != nil {
				return err
			}
			printNotes(cmd, reply.Value.Warnings)
			fmt.Fprintf(cmd.OutOrStdout(), "revoked key %s for %s\n", id, oneLine(reply.Value.Customer))
			return nil
		},
	}
	gw.add(c)
	gw.addChange(c)
	ownerFlag(c, &how.Customer)
	return c
}

func ownerFlag(c *cobra.Command, owner *api.NonEmpty) {
	nonEmptyFlag(c, owner, "customer", "fail unless the key belongs to the customer with this `name`")
}

func apiKeysRotateCommand() *cobra.Command {
	var gw apiFlags
	var how api.Rotation
	var asJSON bool
	c := &cobra.Command{
		Use: "rotate ID", Short: "Replace an API key, with a grace period for the old one", Args: args(cobra.ExactArgs(1)),
		Long: "Create a key with the same customer, name and scopes as an existing key, " +
			"and print it once. The old key expires after the overlap period.",
		Example: "  weir api-keys rotate ID --overlap 7d",
		RunE: func(cmd *cobra.Command, a []string) error {
			id, err := idOf(cmd, a[0])
			if err != nil {
				return err
			}
			reply, err := sendCustomers(cmd.Context(), &gw, api.RotateAPIKey, api.APIKeyRotation{APIKeyPath: api.APIKeyPath{ID: id}, Body: &how})
			if err != nil {
				return withoutPositions(err)
			}
			return printIssued(cmd, reply, asJSON)
		},
	}
	gw.add(c)
	gw.addChange(c)
	jsonFlag(c, &asJSON)
	ownerFlag(c, &how.Customer)
	c.Flags().StringVar(&how.Overlap, "overlap", "", "how long the old key stays valid, as a duration or an expiry time; 0 revokes it immediately (default 24h)")
	c.Flags().StringVar(&how.Expires, "expires", "", "when the new key expires, or never (default: the old key's original expiry)")
	return c
}

func apiKeysImportCommand() *cobra.Command {
	var gw apiFlags
	var table api.APIKeyImport
	var asJSON bool
	c := &cobra.Command{
		Use: "import FILE", Short: "Import keys or their SHA-256 hashes from CSV", Args: args(cobra.ExactArgs(1)),
		Long: `Import API keys from a CSV file (- for standard input). Customers that don't exist are created.
The first row contains the column names (case-insensitive, in any order). Only customer is required.

  ROLE      OTHER HEADINGS              VALUES
  customer  consumer, username, tenant  the customer's name
  key       api_key                     any text except a masked key such as sk_...abcd
  sha256    hash                        the key's hash, in place of key
  plan      plan_name                   the plan's name; --plan sets the default
  name      label                       the key's label
  scopes    scope                       words, or an array such as {a,b} or ["a","b"]
  expires   valid_until, ttl            a date, a time with any offset, or Unix time; ttl also accepts seconds from now
  disabled  revoked, deleted_at         true, false or a time
  enabled   active                      true or false
  status    state                       a word such as active or revoked

Other columns are ignored with a warning, or refused if they might restrict the keys.
Use --column to assign a role to a column, or assign the role "ignore" to skip the column.
NULL and \N are treated as empty. A disabled key is stored as revoked and does not create a customer.
A scheme prefix such as Bearer is removed unless all routes read their keys from somewhere other than the Authorization header.

If any row is invalid, nothing is imported. An import is safe to repeat: it lists how the file differs from what is stored, and
applies only the changes you select with --update, --extend and --revoke-missing. An import never reactivates a revoked key.`,
		Example: "  weir api-keys import keys.csv --dry-run\n  weir api-keys import keys.csv --plan free --column owner=customer\n" +
			"  weir api-keys import keys.csv --update",
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			if table.Body, err = readInput(cmd, a[0], api.MaxKeyTable); err != nil {
				return err
			}
			reply, err := sendCustomers(cmd.Context(), &gw, api.ImportAPIKeys, table)
			if faults, ok := errors.AsType[config.Faults](err); ok {
				for i := range faults {
					if faults[i].File != "" {
						faults[i].File = a[0]
					}
				}
				return errors.Join(faults, errNothingChanged)
			} else if err != nil {
				return err
			}
			done := reply.Value
			printNotes(cmd, done.Warnings)
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "new keys: %d, new customers: %d, existing keys: %d\n", done.Keys, done.Customers, done.Known)
			if err := printKeyDifferences(cmd.OutOrStdout(), done); err != nil {
				return err
			}
			if table.DryRun {
				fmt.Fprintln(cmd.OutOrStdout(), dryRunDone)
			}
			return nil
		},
	}
	gw.add(c)
	gw.addChange(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&table.Plan, "plan", "", "plan for new customers whose rows don't specify one")
	c.Flags().StringArrayVar(&table.Columns, "column", nil, "assign a role to a column, as HEADING=ROLE or NUMBER=ROLE; repeatable")
	c.Flags().BoolVar(&table.Update, "update", false, "apply plans, scopes, names and earlier expiry dates from the CSV file, and revoke keys that the file marks as disabled")
	c.Flags().BoolVar(&table.Extend, "extend", false, "apply later expiry dates from the CSV file, even to expired keys")
	c.Flags().BoolVar(&table.RevokeMissing, "revoke-missing", false, "permanently revoke keys from any previous import that are missing from this CSV file")
	c.Flags().BoolVar(&table.DryRun, "dry-run", false, dryRunUsage)
	return c
}

func printKeyDifferences(out io.Writer, done api.ImportedKeys) error {
	if done.Differing == 0 {
		return nil
	}
	w := newTable(out)
	w.linef("differences from what was stored: %d, applied: %d", done.Differing, done.Applied)
	w.row("CUSTOMER", "KEY", "FIELD", "STORED", "TABLE", "APPLIED")
	for _, d := range done.Differences {
		applied := "no: an import can't change it"
		if d.Applied {
			applied = "yes"
		} else if d.Needs != "" {
			applied = "no: add --" + strings.ReplaceAll(d.Needs, "_", "-")
		}
		w.row(d.Customer, cmp.Or(d.KeyID, "-"), d.Field, cmp.Or(d.Stored, "-"), cmp.Or(d.Table, "-"), applied)
	}
	if more := done.Differing - len(done.Differences); more > 0 {
		w.linef("and %d more", more)
	}
	return w.flush()
}

func apiKeysGenerateCommand() *cobra.Command {
	return &cobra.Command{
		Use: "generate", Short: "Generate an API key and its hash for a customer in the configuration file", Args: args(cobra.NoArgs),
		Long: "Print a random API key to standard output, and the line to add to the " +
			"configuration file to standard error. No running gateway is required.",
		Example: "  weir api-keys generate > acme.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			secret := customer.NewSecret()
			hash := customer.HashOf(secret)
			if _, err := fmt.Fprintln(cmd.OutOrStdout(), secret); err != nil {
				return err
			}
			cmd.PrintErrf("add this line to the customer's `keys` list:\n  - sha256: %s\n", hex.EncodeToString(hash[:]))
			return nil
		},
	}
}
