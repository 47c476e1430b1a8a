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

	"weir/config"
	"weir/internal/api"
	"weir/internal/customer"
	"weir/internal/textfile"
)

func apiKeysCommand() *cobra.Command {
	c := apiKeysListCommand()
	c.Use = "api-keys"
	c.Aliases = nil
	c.Short = "Create, list, rotate and revoke customers' API keys"
	c.Args = args(unknownCommand)
	c.Example = "  weir api-keys create --customer acme\n  weir api-keys list --customer acme\n  weir api-keys revoke 3f2a9c01b7de"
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
	}
	if text == "" {
		return "", usageError{errors.New("name a key by its id, or give the key itself")}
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
		Use: "list", Aliases: []string{"ls"}, Short: "List API keys by their ids, with their last use", Args: args(cobra.NoArgs),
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
				all.Warnings = slices.Compact(append(all.Warnings, reply.Value.Warnings...))
				return len(reply.Value.Keys), reply.Value.Next, err
			})
			if err != nil {
				return err
			}
			printNotes(cmd, all.Warnings)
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
	c.Flags().StringVar(&q.Customer, "customer", "", "only this customer's keys")
	c.Flags().StringVar(&q.Search, "search", "", "only keys whose id, name or customer contains this")
	c.Flags().StringVar(&q.State, "state", "", "only keys that are active, expired or revoked")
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
		return fmt.Errorf("the key was created and can't be shown: run weir api-keys revoke %s: %w", k.ID, err)
	}
	cmd.PrintErrf("created the key %s for %s; it is not shown again\n", k.ID, oneLine(k.Customer))
	if !k.Expires.IsZero() {
		cmd.PrintErrf("the key %s works until %s\n", k.ID, moment(k.Expires, ""))
	}
	if old := k.Replaces; old != nil && old.State == api.KeyActive {
		cmd.PrintErrf("the key %s works until %s\n", old.ID, moment(old.Expires, "it is revoked"))
	} else if old != nil {
		cmd.PrintErrf("the key %s is %s\n", old.ID, old.State)
	}
	return nil
}

func apiKeysCreateCommand() *cobra.Command {
	var gw apiFlags
	var key api.NewAPIKey
	var asJSON bool
	c := &cobra.Command{
		Use: "create --customer NAME", Short: "Create an API key, and print it once", Args: args(cobra.NoArgs),
		Long: "Create an API key. Standard output gets the key alone. Gateways keep only its hash, so it can't be shown again.",
		Example: `  weir api-keys create --customer acme
  weir api-keys create --customer acme --name ci --scopes orders:read --expires 90d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if key.Customer == "" {
				return usageError{errors.New("create: say whose key it is, with --customer NAME")}
			}
			reply, err := sendCustomers(cmd.Context(), &gw, api.CreateAPIKey, api.APIKeyCreation{Body: key})
			if err != nil {
				return withoutPositions(err)
			}
			return printIssued(cmd, reply, asJSON)
		},
	}
	gw.add(c)
	gw.addNote(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&key.Customer, "customer", "", "the customer that the key belongs to")
	c.Flags().StringVar(&key.Name, "name", "", "a label that tells the customer's keys apart")
	c.Flags().StringSliceVar(&key.Scopes, "scopes", nil, "what the key may do, separated by commas")
	c.Flags().StringVar(&key.Expires, "expires", "", "the start of a day in usage.timezone, a time, or a duration such as 90d (default never)")
	return c
}

func apiKeysRevokeCommand() *cobra.Command {
	var how api.Revocation
	var gw apiFlags
	c := &cobra.Command{
		Use: "revoke ID", Short: "Revoke an API key", Args: args(cobra.ExactArgs(1)),
		Long:    "Revoke an API key, also one of the file. Instead of its id you can give the key itself, or - to read that from standard input.",
		Example: "  weir api-keys revoke 3f2a9c01b7de --note 'found in a public repository'\n  weir api-keys revoke - < leaked.txt",
		RunE: func(cmd *cobra.Command, a []string) error {
			id, err := idOf(cmd, a[0])
			if err != nil {
				return err
			}
			revocation := api.APIKeyRevocation{APIKeyPath: api.APIKeyPath{ID: id}}
			if how.Customer != "" { // Older gateways take no body.
				revocation.Body = &how
			}
			reply, err := sendCustomers(cmd.Context(), &gw, api.RevokeAPIKey, revocation)
			if err != nil {
				return err
			}
			printNotes(cmd, reply.Value.Warnings)
			fmt.Fprintf(cmd.OutOrStdout(), "revoked the key %s of %s\n", id, oneLine(reply.Value.Customer))
			return nil
		},
	}
	gw.add(c)
	gw.addNote(c)
	ownerFlag(c, &how.Customer)
	return c
}

func ownerFlag(c *cobra.Command, owner *api.NonEmpty) {
	nonEmptyFlag(c, owner, "customer", "refuse unless the key belongs to the customer of this `name`")
}

func apiKeysRotateCommand() *cobra.Command {
	var gw apiFlags
	var how api.Rotation
	var asJSON bool
	c := &cobra.Command{
		Use: "rotate ID", Short: "Replace an API key, and let the old one work for a while", Args: args(cobra.ExactArgs(1)),
		Long:    "Create a key with the customer, name and scopes of another, and print it once. The old key ends after the overlap.",
		Example: "  weir api-keys rotate 3f2a9c01b7de --overlap 7d",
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
	gw.addNote(c)
	jsonFlag(c, &asJSON)
	ownerFlag(c, &how.Customer)
	c.Flags().StringVar(&how.Overlap, "overlap", "", "how long the old key works on, or until when; 0 revokes it (default 24h)")
	c.Flags().StringVar(&how.Expires, "expires", "", "when the new key ends, or never (default: when the old one would have ended)")
	return c
}

func apiKeysImportCommand() *cobra.Command {
	var gw apiFlags
	var table api.APIKeyImport
	var asJSON bool
	c := &cobra.Command{
		Use: "import FILE", Short: "Import keys or their SHA-256 hashes from CSV", Args: args(cobra.ExactArgs(1)),
		Long: `Import API keys from CSV, or from standard input with -. Customers that don't exist are created.
The first row names the columns, in any letter case and order. Only customer is required.

  ROLE      OTHER HEADINGS              CELLS
  customer  consumer, username, tenant  its name
  key       api_key                     any text, but no masked key such as sk_...abcd
  sha256    hash                        the key's hash, in place of key
  plan      plan_name                   --plan gives a default
  name      label                       the key's label
  scopes    scope                       words, or an array such as {a,b} or ["a","b"]
  expires   valid_until, ttl            a date, a time with any offset, or Unix time; in ttl also seconds from now
  disabled  revoked, deleted_at         true, false or a time
  enabled   active                      true or false
  status    state                       a word such as active or revoked

Other columns are ignored with a warning, or refused if they may restrict the keys. --column gives a column a role, or ignore.
NULL and \N are empty cells. A disabled key is stored as revoked, and creates no customer.
A scheme before a key, such as Bearer, is removed unless all routes read their keys from elsewhere than Authorization.

If any row is wrong, nothing is imported. An import is safe to repeat: it lists how the table differs from what is stored, and
applies only what --update, --extend and --revoke-missing ask for. A revoked key never works again.`,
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
			fmt.Fprintf(cmd.OutOrStdout(), "new keys: %d, new customers: %d, keys known already: %d\n", done.Keys, done.Customers, done.Known)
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
	gw.addNote(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&table.Plan, "plan", "", "the plan of new customers whose rows name none")
	c.Flags().StringArrayVar(&table.Columns, "column", nil, "what a column means, as HEADING=ROLE or NUMBER=ROLE; repeat it for more")
	c.Flags().BoolVar(&table.Update, "update", false, "apply the table's plans, scopes, names and earlier expiries, and revoke the keys that it disables")
	c.Flags().BoolVar(&table.Extend, "extend", false, "apply the table's later expiries, also to expired keys")
	c.Flags().BoolVar(&table.RevokeMissing, "revoke-missing", false, "permanently revoke the keys that this table lacks, from every table ever imported")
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
		Use: "generate", Short: "Print a key and its hash, for a customer in the configuration file", Args: args(cobra.NoArgs),
		Long:    "Print a random key on standard output, and the line for the file on standard error. It needs no gateway.",
		Example: "  weir api-keys generate > acme.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			secret := customer.NewSecret()
			hash := customer.HashOf(secret)
			if _, err := fmt.Fprintln(cmd.OutOrStdout(), secret); err != nil {
				return err
			}
			cmd.PrintErrf("add this to the customer's keys:\n  - sha256: %s\n", hex.EncodeToString(hash[:]))
			return nil
		},
	}
}
