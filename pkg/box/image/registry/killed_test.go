package registry

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestMain lets the test binary be an engine that pulls an image until somebody kills it.
func TestMain(m *testing.M) {
	if dir := os.Getenv("PULL_TO"); dir != "" {
		if err := pull(dir, os.Getenv("PULL_FROM")); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func pull(dir, from string) error {
	tag, err := name.NewTag(from)
	if err != nil {
		return err
	}
	store, err := image.Open(dir)
	if err != nil {
		return err
	}
	defer store.Close()
	c := Client{Store: store}
	_, err = c.Pull(context.Background(), tag, nil, image.Platform(), silent)
	return err
}

// TestKilled kills an engine at many moments of a pull. The next one finds the image either whole
// or not at all; it can pull it, and then there is nothing but the image.
func TestKilled(t *testing.T) {
	need.Root(t)
	tag := serve(t, plain)
	var layers []map[string]string
	for seed := range 3 {
		noise := make([]byte, 4<<20)
		rand.NewChaCha8([32]byte{byte(seed)}).Read(noise)
		layers = append(layers, map[string]string{fmt.Sprint("noise", seed): string(noise)})
	}
	if err := remote.Write(tag, imagetest.Image(t, layers...)); err != nil {
		t.Fatal(err)
	}
	interrupted := func(after time.Duration) (dir string, lasted time.Duration) {
		t.Helper()
		dir = t.TempDir()
		cmd := exec.Command("/proc/self/exe")
		cmd.Env, cmd.Stderr = append(os.Environ(), "PULL_TO="+dir, "PULL_FROM="+tag.String()), os.Stderr
		begin := time.Now()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		timer := time.AfterFunc(after, func() { cmd.Process.Kill() })
		defer timer.Stop()
		if err := cmd.Wait(); err != nil && time.Since(begin) < after {
			t.Fatal(err)
		}
		return dir, time.Since(begin)
	}
	whole, lasts := interrupted(time.Minute)
	want := names(t, whole)
	const moments = 12
	for moment := range moments {
		dir, _ := interrupted(lasts * time.Duration(moment) / moments)
		store, err := image.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		store.Collect(nil)
		found, err := store.List()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, "layers")); len(found) > 0 && (err != nil || fmt.Sprint(names(t, dir)) != fmt.Sprint(want)) {
			t.Errorf("killed at moment %d: an image is there that is not whole", moment)
		}
		for _, name := range names(t, dir) {
			if len(found) == 0 && !strings.Contains(name, "/partial/") { // which the next pull goes on with
				t.Errorf("killed at moment %d: %s belongs to no image", moment, name)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if err := pull(dir, tag.String()); err != nil {
			t.Errorf("killed at moment %d: %v", moment, err)
		}
		if got := names(t, dir); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("killed at moment %d, and pulled again: there is\n%v, want\n%v", moment, got, want)
		}
	}
}

// names lists all files of a store with their sizes, but for the list of images.
func names(t *testing.T, dir string) (all []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "images.db" {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			all = append(all, fmt.Sprintf("%s %d", path[len(dir):], info.Size()))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
