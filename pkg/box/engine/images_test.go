package engine_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// TestListOfImagesLost wants a container to keep its layers for as long as it is there.
func TestListOfImagesLost(t *testing.T) {
	settings := enginetest.Config(t)
	e := enginetest.Open(t, settings)
	enginetest.Load(t, e)
	run(t, e, container.CreateRequest{Config: shell("echo whole")})
	must(t, e.Close())
	must(t, os.Remove(settings.Root+"/images/images.db"))
	must(t, enginetest.Open(t, settings).Close())

	e = enginetest.Open(t, settings)
	defer e.Close()
	c := e.List()[0]
	if output, _ := follow(t, e, c); output != "whole\n" {
		t.Errorf("it prints %q", output)
	}
	must(t, e.Remove(c, engine.Removal{}))
	if left, _ := filepath.Glob(settings.Root + "/images/layers/*"); len(left) > 0 {
		t.Errorf("nobody needs %q", left)
	}
}

// TestCommitAtTheEnd commits containers that end at about that moment.
func TestCommitAtTheEnd(t *testing.T) {
	e := enginetest.Start(t)
	c, _, _ := run(t, e, container.CreateRequest{Config: shell("true")})
	defer e.Images.Write()()
	for i := range 60 {
		must(t, e.Start(c))
		time.Sleep(time.Duration(i) * 200 * time.Microsecond) // chooses the moment
		_, _, err := e.Commit(t.Context(), c, true)
		must(t, err)
		_, err = e.Wait(t.Context(), c, container.WaitConditionNotRunning)
		must(t, err)
	}
}

// TestLayersArePrivate wants no user of the machine to get at a layer of a container.
func TestLayersArePrivate(t *testing.T) {
	e := enginetest.Start(t)
	c, _, _ := run(t, e, container.CreateRequest{Config: shell("true")})
	for dir := range strings.SplitSeq(e.Overlay(c, new(c.Record()))["LowerDir"], ":") {
		info, err := os.Stat(filepath.Dir(dir))
		must(t, err)
		if info.Mode().Perm() != 0o700 {
			t.Errorf("%s has the mode %v", filepath.Dir(dir), info.Mode())
		}
	}
}
