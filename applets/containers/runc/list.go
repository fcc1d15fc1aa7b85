package runc

import (
	"encoding/json"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

func printState(c *cli.Call, r runtime.Runtime, id string) error {
	state, err := r.State(id)
	if err != nil {
		return err
	}
	encoder := json.NewEncoder(c.Out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(state)
}

func list(c *cli.Call, r runtime.Runtime, format string, quiet bool) error {
	if format != "table" && format != "json" {
		return cli.Usagef("invalid format %q: use table or json", format)
	}
	states, err := r.List()
	if err != nil {
		return cli.Cannot("list", r.Root, err)
	}
	if quiet {
		for _, s := range states {
			fmt.Fprintln(c.Out, s.ID)
		}
		return nil
	}
	if format == "json" {
		return json.NewEncoder(c.Out).Encode(states)
	}
	table := tabwriter.NewWriter(c.Out, 12, 1, 3, ' ', 0)
	fmt.Fprintln(table, "ID\tPID\tSTATUS\tBUNDLE\tCREATED\tOWNER")
	for _, s := range states {
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%s\t%s\n", s.ID, s.PID, s.Status, s.Bundle, s.Created.Format(time.RFC3339Nano), s.Owner)
	}
	return table.Flush()
}
