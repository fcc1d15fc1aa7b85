package firstboot

import (
	"errors"
	"os"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestResetErasesOnlyOnRequest(t *testing.T) {
	dir := t.TempDir()
	s := State(dir)
	if err := errors.Join(os.Mkdir(dir+"/lost+found", 0o700), os.MkdirAll(dir+"/lib/corebox", 0o755), s.Begin()); err != nil {
		t.Fatal(err)
	}
	if requested, err := s.Reset(); requested || err != nil || !s.Pending() {
		t.Fatalf("without a request: %v, %v, pending %v", requested, err, s.Pending())
	}
	if err := errors.Join(s.Complete(), s.RequestReset()); err != nil || s.Pending() {
		t.Fatalf("%v, pending %v", err, s.Pending())
	}
	if requested, err := s.Reset(); !requested || err != nil {
		t.Fatalf("with a request: %v, %v", requested, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || left[0].Name() != "lost+found" {
		t.Errorf("left: %v, %v", left, err)
	}
}

func TestCompleteFailsOnlyIfTheMarkStays(t *testing.T) {
	s := State(t.TempDir())
	if err := os.MkdirAll(s.marker()+"/obstacle", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := s.Complete(); err == nil {
		t.Error("the first boot has completed, and is still pending")
	}
	if err := os.RemoveAll(s.marker()); err != nil {
		t.Fatal(err)
	}
	if err := s.Complete(); err != nil {
		t.Errorf("without a mark: %v", err)
	}
}

func TestTheRequestOutlastsWhatAResetErases(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		fsynctest.Write(t, dir, ".corebox-reset lib/key=secret")
		return func() error {
			_, err := State(dir).Reset()
			return err
		}
	},
		fsynctest.Step{Call: "syncfs .", Files: ".corebox-reset", Failed: "none"},
		fsynctest.Step{Call: "fsync .", Files: "none"},
	)
}

func TestTheFirstBootEndsOnlyWhenItsFilesAreOnTheDisk(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		fsynctest.Write(t, dir, "lib/corebox/first-boot")
		return State(dir).Complete
	},
		fsynctest.Step{Call: "syncfs .", Files: "lib/corebox/first-boot"},
		fsynctest.Step{Call: "fsync lib/corebox", Files: "none"},
	)
}
