//go:build !initramfs

package applets

import (
	"slices"
	"testing"

	"github.com/corebox-os/corebox/applets/tables/clients"
	"github.com/corebox-os/corebox/applets/tables/inventory"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func TestClientsKnowEveryApplet(t *testing.T) {
	names := func(table cli.Table) (all []string) {
		for _, a := range table {
			all = append(all, a.Name)
		}
		slices.Sort(all)
		return all
	}
	if got, want := names(clients.Names()), names(Table()); !slices.Equal(got, want) {
		t.Errorf("clients.Names has %q\nand corebox has %q", got, want)
	}
	if got, want := names(inventory.Applets()), names(Table()); !slices.Equal(got, want) {
		t.Errorf("applets/tables/inventory has %q\nand corebox has %q", got, want)
	}
}
