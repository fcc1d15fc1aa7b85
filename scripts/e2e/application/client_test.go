//go:build full

package application

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	updates "github.com/corebox-os/corebox/pkg/update/release"
)

// TestTheClientUpgradesFromARepository runs the build for macOS and Windows, compiled for Linux.
func TestTheClientUpgradesFromARepository(t *testing.T) {
	o := newSmallSite(t, 1, "", "allow tcp 22\n")
	o.binary = o.Dir + "/client/bin/corebox"
	o.Host("go", "-C", o.Source, "build", "-ldflags=-s -w", "-tags=client,netgo,osusergo,urfave_cli_no_docs", "-o", o.binary, ".")
	r := updates.Repository{Dir: o.Dir + "/published", Keys: updates.NewKeys(o.Dir+"/publisher", "a long passphrase")}
	o.Check(r.Init(updates.InitOptions{Root: updates.Quorum{Keys: 1}}))
	o.Check(disktest.MakeSlot(o.Dir+"/next", "2"))
	_, err := r.Add(t.Context(), o.Dir+"/next", updates.AddOptions{Schedule: updates.Schedule{Channels: []string{"stable"}}})
	o.Check(err)
	o.Check(os.RemoveAll(o.Dir + "/next"))
	upgrade := func(want string, options ...string) {
		result := make(chan string, 1)
		go func() { result <- fmt.Sprint(o.nodectl(append([]string{"upgrade"}, options...)...)) }()
		o.Await("the upgrade ends", func() error { // a node of the lab comes back from a reboot only during this call
			if len(result) == 0 {
				return errors.New("it is running")
			}
			return nil
		})
		require.Regexp(t, "(?s)"+want+"$", <-result)
	}

	upgrade("no release is installed.*exit status 1")
	upgrade("--image and --repository cannot be combined.*exit status 2", "--image", o.Slot, "--repository", r.Dir)
	upgrade("downloading 2 for .*node1: runs 1, and gets 2\n.*node1: runs 2\n<nil>", "--repository", r.Dir)
	upgrade("is up to date\n<nil>", "--repository", r.Dir)
}
