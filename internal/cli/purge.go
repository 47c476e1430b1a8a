package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
)

func purgeCommand() *cobra.Command {
	var fleet fleetFlags
	var all bool
	var what api.Purge
	c := &cobra.Command{
		Use: "purge", Short: "Remove responses from the cache of running gateways", Args: args(cobra.NoArgs),
		Long: `Remove cached responses by URL (all variants), URL prefix or tag, or all of them.
Write URLs as clients request them, with scheme, host, any non-default port and query. A final * makes a URL a prefix.
Tags come from the response header named in cache.tags, Surrogate-Key by default.
The purge is forwarded to the rest of the cluster. The reported number of purged responses covers only the gateway that you contacted.`,
		Example: `  weir purge --tag product-42
  weir purge --url 'https://shop.example/p/42?lang=de'
  weir purge --prefix https://shop.example/p/
  weir purge --all`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			given := slices.DeleteFunc([]string{"url", "prefix", "tag"}, func(name string) bool { return !cmd.Flag(name).Changed })
			if all {
				what.All = "true"
				given = append(given, "all")
			}
			if len(given) != 1 {
				return usageError{errors.New("purge: choose exactly one of --url, --prefix, --tag or --all")}
			}
			if what == (api.Purge{}) {
				return fmt.Errorf("purge: --%s is empty", given[0])
			}
			return fleet.each(func(gw *apiFlags, prefix string) error {
				done, err := call(cmd.Context(), gw, api.PurgeCache, what)
				if err != nil {
					return err
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%spurged %d\n", prefix, done.Purged)
				return err
			})
		},
	}
	fleet.add(c)
	c.Flags().StringVar(&what.URL, "url", "", "purge this URL")
	c.Flags().StringVar(&what.Prefix, "prefix", "", "purge URLs with this prefix")
	c.Flags().StringVar(&what.Tag, "tag", "", "purge responses with this tag")
	c.Flags().BoolVar(&all, "all", false, "purge everything")
	return c
}
