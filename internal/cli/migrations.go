package cli

import (
	"io"

	"github.com/spf13/cobra"

	"weir/internal/control/pglog"
	"weir/internal/usage/pgbooks"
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
		Long: `Print the SQL that creates or updates the tables for ` + store + `.postgres, for a DBA to review and run. No running gateway is required.
The script runs in one transaction and skips steps that were already applied. It is safe to repeat, even while gateways are running.`,
		Example: "  weir " + store + " migrations --grant weir | psql -v ON_ERROR_STOP=1 postgres://dba@db.example.com/weir",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), script(schema, roles))
			return err
		},
	}
	c.Flags().StringVar(&schema, "schema", "", "existing schema to create the tables in (default: the first schema in psql's search_path)")
	c.Flags().StringArrayVar(&roles, "grant", nil, "grant this role the table privileges that a gateway needs; repeatable")
	return c
}
