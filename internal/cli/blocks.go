package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/gateway/request/blocklist"
	"weir/internal/admin/api"
	"weir/internal/files/textfile"
)

// maxBlockedValue bounds a value that comes from standard input.
const maxBlockedValue = 16 << 10

// blockTarget splits DIMENSION=VALUE. The value - is read from standard input, which keeps a secret out of the shell's history.
func blockTarget(cmd *cobra.Command, pair string) (dimension, value string, err error) {
	dimension, value, ok := strings.Cut(pair, "=")
	if !ok || dimension == "" || value == "" {
		return "", "", usageError{errors.New("expected DIMENSION=VALUE, such as ip=203.0.113.0/24 or customer=acme")}
	}
	if value != "-" {
		return dimension, value, nil
	}
	data, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxBlockedValue+1))
	if err == nil && len(data) > maxBlockedValue {
		err = fmt.Errorf("the value exceeds the limit of %d bytes", maxBlockedValue)
	}
	if err == nil {
		value, err = textfile.Secret(string(data))
	}
	if err != nil {
		return "", "", fmt.Errorf("standard input: %w", err)
	}
	return dimension, value, nil
}

func blockCommand() *cobra.Command {
	var gw apiFlags
	var request api.BlockRequest
	var asJSON bool
	c := &cobra.Command{
		Use: "block DIMENSION=VALUE", Short: "Block an IP range or a dimension value on all gateways", Args: args(cobra.ExactArgs(1)),
		Long: `Block requests from an IP range, or with a given dimension value, on all gateways. Blocked requests get a 403 response.
Paths and hosts can be patterns, as in a route's match. Path blocks ignore case, a trailing slash and ;parameters.
For a secret dimension, pass the hash shown in the logs, such as '#3fa2c81b09de', or - to read the value from standard input.
Without --for or --until, the block lasts until you run weir unblock. Repeating a block replaces its expiry and note.`,
		Example: `  weir block ip=203.0.113.0/24 --for 1h --note scraper
  weir block user_id=12345 --for 24h
  weir block 'path=/export/*'`,
		RunE: func(cmd *cobra.Command, a []string) (err error) {
			if request.Dimension, request.Value, err = blockTarget(cmd, a[0]); err != nil {
				return err
			}
			reply, err := send(cmd.Context(), &gw, api.CreateBlock, api.NewBlock{Body: request})
			if err != nil {
				return err
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "blocked", blockLine(&reply.Value))
			return err
		},
	}
	gw.add(c)
	gw.addChange(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&request.For, "for", "", "how long the block lasts, such as 30m or 7d")
	c.Flags().Func("until", "local `time` when the block expires, such as 2027-02-01 or '2027-02-01 18:00'", setLocalTime(&request.Until))
	return c
}

// blockLine describes a block in one line.
func blockLine(b *blocklist.View) string {
	line := b.Dimension + "=" + b.Value
	if b.Until.IsZero() {
		line += " with no expiry"
	} else {
		line += " until " + b.Until.Local().Format(time.DateTime)
	}
	if b.Note != "" {
		line += ": " + b.Note
	}
	return oneLine(line)
}

func unblockCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "unblock DIMENSION=VALUE | ID", Short: "Remove a block", Args: args(cobra.ExactArgs(1)),
		Example: "  weir unblock ip=203.0.113.0/24\n  weir unblock ID",
		RunE: func(cmd *cobra.Command, a []string) error {
			ended, err := unblock(cmd, &gw, a[0])
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), "unblocked", oneLine(ended.Dimension+"="+ended.Value))
			}
			return err
		},
	}
	gw.add(c)
	gw.addChange(c)
	return c
}

func unblock(cmd *cobra.Command, gw *apiFlags, what string) (ended blocklist.View, err error) {
	if isID := len(what) == 16 && strings.Trim(what, "0123456789abcdef") == ""; isID {
		return call(cmd.Context(), gw, api.DeleteBlock, api.IDPath{ID: what})
	}
	var request api.UnblockRequest
	if request.Dimension, request.Value, err = blockTarget(cmd, what); err != nil {
		return ended, err
	}
	return call(cmd.Context(), gw, api.Unblock, api.UnblockCall{Body: request})
}

func blocksCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "blocks", Short: "List blocks", Args: args(cobra.NoArgs), Example: "  weir blocks",
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.ListBlocks, api.None{})
			switch {
			case err != nil:
				return err
			case asJSON:
				return writeBody(cmd.OutOrStdout(), reply.Body)
			case len(reply.Value) == 0:
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "nothing is blocked")
				return err
			}
			w := newTable(cmd.OutOrStdout(), "ID", "BLOCKED", "SINCE", "UNTIL", "BY", "NOTE")
			for _, b := range reply.Value {
				until := "-"
				if !b.Until.IsZero() {
					until = b.Until.Local().Format(time.DateTime)
				}
				w.row(b.ID, oneLine(b.Dimension+"="+b.Value), b.Since.Local().Format(time.DateTime), until, oneLine(b.Who), cmp.Or(oneLine(b.Note), "-"))
				if b.Problem != "" {
					gw.warnOnce(fmt.Sprintf("block %s has no effect on this gateway: %s", b.ID, oneLine(b.Problem)))
				}
			}
			return w.flush()
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}
