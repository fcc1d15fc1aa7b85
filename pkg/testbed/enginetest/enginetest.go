// Package enginetest starts container engines for tests.
package enginetest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/sirupsen/logrus"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/bundle"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/network"
	"github.com/corebox-os/corebox/pkg/box/shim"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// Main is what TestMain of a package with an engine calls: the test binary is also the
// program that the engine starts for its containers. The tests have a network namespace of
// their own, so that their bridges and rules touch nobody else's.
func Main(m *testing.M) {
	run := ps
	switch os.Args[0] {
	case "boxshim":
		run = func(args []string) error { return shim.Run(args[0], os.Stdin, os.Stdout) }
	case "boxnet":
		run = func(args []string) error { return network.RunHelper(args[0], logrus.NewEntry(logrus.New())) }
	case "ps":
	default:
		if err := ownNetwork(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(m.Run())
	}
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// ownNetwork starts the test binary again in a network namespace with nothing but lo. Only a
// new process can have one in all its threads.
func ownNetwork() error {
	const mark = "ENGINETEST_NETWORK"
	if os.Getuid() != 0 {
		return nil // Config stops the tests that need an engine
	}
	if os.Getenv(mark) == "" {
		unshare, err := exec.LookPath("unshare")
		if err != nil {
			return err
		}
		return syscall.Exec(unshare, append([]string{"unshare", "--net", "--"}, os.Args...), append(os.Environ(), mark+"=own"))
	}
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(lo)
}

// ps is the machine's, in place of the applet.
func ps(args []string) error {
	program, err := exec.LookPath("ps")
	if err != nil {
		return err
	}
	return syscall.Exec(program, append([]string{"ps"}, args...), os.Environ())
}

// Config returns folders for an engine that are gone after the test.
func Config(t testing.TB) engine.Config {
	t.Helper()
	need.Long(t)
	need.Root(t)
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	log := logrus.New()
	log.SetOutput(t.Output())
	return engine.Config{Root: t.TempDir(), Run: t.TempDir(), Program: program, Log: logrus.NewEntry(log)}
}

// Open starts an engine. The caller closes it.
func Open(t testing.TB, c engine.Config) *engine.Engine {
	t.Helper()
	e, err := engine.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// Start returns an engine with an image "busybox", which is gone after the test with all its
// containers.
func Start(t testing.TB) *engine.Engine {
	t.Helper()
	return StartWith(t, Config(t))
}

// StartWith is Start with other settings.
func StartWith(t testing.TB, c engine.Config) *engine.Engine {
	t.Helper()
	e := Open(t, c)
	t.Cleanup(func() {
		for _, c := range e.List() {
			if err := e.Remove(c, engine.Removal{Force: true, Volumes: true}); err != nil {
				t.Error(err)
			}
		}
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	Load(t, e)
	return e
}

// Inside builds the program that pods need, and has an engine's containers get it.
func Inside(t testing.TB, c *engine.Config) {
	t.Helper()
	need.Long(t)
	c.Inside = filepath.Join(t.TempDir(), "inside")
	build := exec.Command("go", "build", "-o", c.Inside, "github.com/corebox-os/corebox/pkg/testbed/enginetest/inside")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
}

// Load adds the image "busybox" with a few of its tools, and the user "me", whose number is 7.
func Load(t testing.TB, e *engine.Engine) {
	t.Helper()
	busybox, err := os.ReadFile("/bin/busybox")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"bin/": "", "bin/busybox": string(busybox), "tmp/": "",
		"etc/": "", "etc/passwd": "root:x:0:0::/root:/bin/sh\nme:x:7:8::/home/me:/bin/sh\n",
	}
	for _, tool := range strings.Fields("sh cat echo sleep id ls touch kill test true httpd nc tty") {
		files["bin/"+tool] = "-> busybox"
	}
	ref, err := image.Parse("busybox")
	if err != nil {
		t.Fatal(err)
	}
	run := v1.Config{Cmd: []string{"sh"}, Env: []string{"FROM=image"}}
	if _, err := bundle.Import(context.Background(), e.Images, bytes.NewReader(imagetest.Layer(t, files)), run, "", ref); err != nil {
		t.Fatal(err)
	}
}
