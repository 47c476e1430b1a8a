package cli

import (
	"io"

	"github.com/spf13/cobra"

	"weir/control/pglog"
	"weir/usage/pgbooks"
)

func usageMigrationsCommand() *cobra.Command { return migrationsCommand("usage", pgbooks.Migrations) }

func controlMigrationsCommand() *cobra.Command { return migrationsCommand("control", pglog.Migrations) }

// migrationsCommand prints the script of the usage store or the control store.
func migrationsCommand(store string, script func(schema string, roles []string) string) *cobra.Command {
	var schema string
	var roles []string
	c := &cobra.Command{
		Use:   "migrations",
		Short: "Print the SQL that creates or updates the tables in PostgreSQL",
		Long: `Print the SQL that creates or updates the tables of ` + store + `.postgres, for a DBA to review and run. It needs no gateway.
The script is one transaction. It skips what the database has already, so it may be run again, and beside running gateways.`,
		Example: "  weir " + store + " migrations --grant weir | psql -v ON_ERROR_STOP=1 postgres://dba@db.example.com/weir",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), script(schema, roles))
			return err
		},
	}
	c.Flags().StringVar(&schema, "schema", "", "the schema of the tables, which must exist (default the first of psql's search_path)")
	c.Flags().StringArrayVar(&roles, "grant", nil, "a role that gets the rights that a gateway needs on the tables; repeatable")
	return c
}
