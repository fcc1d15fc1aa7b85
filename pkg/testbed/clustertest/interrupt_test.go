package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// killer kills its process at a step. Package join logs each change that it makes.
type killer func(step string) bool

func (killer) Levels() []logrus.Level { return logrus.AllLevels }

func (k killer) Fire(e *logrus.Entry) error {
	if step, _, _ := strings.Cut(fmt.Sprint(e.Message, e.Data), "-join-"); k(step) {
		_, _ = fmt.Fprintln(os.Stderr, "killed after:", step)
		return syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	return nil
}

// dying is `dying WHEN init|TOKEN|SNAPSHOT.db`. It dies at step number WHEN or, if that is "new", at the first
// step at which it has not died before.
func dying(c *cli.Call) error {
	root, log := local.FindRoot(), logrus.New()
	left, _ := strconv.Atoi(c.Args[0])
	log.Out, log.Level = io.Discard, logrus.DebugLevel
	log.AddHook(killer(func(step string) bool {
		if left--; c.Args[0] != "new" {
			return left == 0
		}
		seen, _ := os.ReadFile(root.Path("steps"))
		return !strings.Contains(string(seen), step) && os.WriteFile(root.Path("steps"), append(seen, step+"\n"...), 0o644) == nil
	}))
	host := join.Host{Root: root, Log: logrus.NewEntry(log)}
	if c.Args[1] == "init" {
		return host.Init(context.Background(), join.Options{}, registry.Settings{})
	}
	if strings.HasSuffix(c.Args[1], ".db") {
		return host.Restore(context.Background(), join.Backup{Location: c.Args[1]}, join.Options{})
	}
	t, err := token.Parse(c.Args[1])
	if err != nil {
		return err
	}
	for {
		if err := host.Join(context.Background(), t, join.Options{SetAside: true}); !errors.As(err, new(join.UnreachableError)) {
			return err
		}
	}
}

// survives runs dying, and reports whether it got to its end.
func survives(t *testing.T, n *node, when, what string) bool {
	t.Helper()
	_, err := n.Run("dying", when, what)
	if err != nil && !strings.Contains(err.Error(), "killed after:") {
		t.Fatal(err)
	}
	return err == nil
}

// Between the check of init and the restart of kvd, anybody can still write the cluster's keys.
func TestInitDiscardsWhatWasWrittenMeanwhile(t *testing.T) {
	t.Parallel()
	n := add(clustertest.New(t))
	for _, err := n.Root.State(); err != nil; _, err = n.Root.State() {
		survives(t, n, "new", "init")
	}
	put(t, n, layout.Groups+"planted", "x")
	put(t, n, "v2dir:/corebox/", "")
	n.PowerOff()
	n.PowerOn()
	awaitPhase(t, n, "connected")
	if keys := n.MustRun("kvctl", "get", "--from-key", "", "--keys-only"); strings.Contains(keys, "planted") || strings.Contains(keys, "v2dir:") {
		t.Errorf("the store has:\n%s", keys)
	}
}
