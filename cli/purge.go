package cli

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"weir/app"
)

func purgeCommand() *cobra.Command {
	var fleet fleetFlags
	var all bool
	c := &cobra.Command{
		Use: "purge", Short: "Remove responses from the cache of running gateways", Args: args(cobra.NoArgs),
		Long: `Remove cached responses by URL (all variants), URL prefix or tag, or all of them.
Write URLs as clients request them, with scheme, host, any non-default port and query.
Tags come from the response header named in cache.tags, Surrogate-Key by default.
The gateway passes the purge on to its cluster. The printed count covers only that gateway.`,
		Example: `  weir purge --tag product-42
  weir purge --url 'https://shop.example/p/42?lang=de'
  weir purge --prefix https://shop.example/p/ --admin http://10.0.0.1:8080
  weir purge --all`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			what := url.Values{}
			for _, by := range []string{"url", "prefix", "tag"} {
				if f := cmd.Flags().Lookup(by); f.Changed {
					what.Set(by, f.Value.String())
				}
			}
			if all {
				what.Set("all", "true")
			}
			if len(what) != 1 {
				return usageError{errors.New("purge: choose exactly one of --url, --prefix, --tag or --all")}
			}
			return fleet.each(func(api *apiFlags, prefix string) error {
				var done app.Purged
				if err := api.call(cmd.Context(), http.MethodDelete, "/api/v1/cache?"+what.Encode(), nil, &done); err != nil {
					return err
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%spurged %d\n", prefix, done.Purged)
				return err
			})
		},
	}
	fleet.add(c)
	c.Flags().String("url", "", "purge this URL")
	c.Flags().String("prefix", "", "purge URLs with this prefix")
	c.Flags().String("tag", "", "purge responses with this tag")
	c.Flags().BoolVar(&all, "all", false, "purge everything")
	return c
}
