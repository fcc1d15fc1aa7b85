//go:build !client

package nodectl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/health"
)

func checkHealth(c *cli.Call, wait time.Duration, format string) error {
	checks, err := health.Load(health.Dirs)
	if err != nil {
		c.Warn(err)
	}
	if len(checks) == 0 {
		for _, failure := range health.Run(context.Background(), clockCheck()) {
			c.Warn(failure)
		}
		return fmt.Errorf("cannot tell whether this host is healthy: there are no checks in %s", strings.Join(health.Dirs, ", "))
	}
	checks, skipped := runnable(append(checks, clockCheck()...), os.Geteuid())
	if len(skipped) > 0 {
		_, _ = fmt.Fprintf(c.Err, "nodectl: not checked without sudo: %s\n", strings.Join(skipped, ", "))
	}
	var failures []health.Failure
	if wait > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), wait)
		defer cancel()
		failures = health.Wait(ctx, checks, time.Second)
	} else {
		failures = health.Run(context.Background(), checks)
	}
	if format == "json" {
		return printHealth(c, checks, failures)
	}
	for _, failure := range failures {
		c.Warn(failure)
	}
	_, err = fmt.Fprintf(c.Out, "%d of %d health checks passed\n", len(checks)-failed(failures), len(checks))
	return err
}

func failed(failures []health.Failure) int {
	names := map[string]bool{}
	for _, failure := range failures {
		names[failure.Check.Name] = true
	}
	return len(names)
}

func bless(c *cli.Call) error {
	s, err := gate.Bless()
	if note := s.Note(); err == nil && note != "" {
		_, err = fmt.Fprintln(c.Out, note)
	}
	return err
}

// fallBack reboots only out of a new version; any other node stays up and reachable.
func fallBack(c *cli.Call) error {
	reboot, err := gate.Fail()
	if err != nil && !errors.Is(err, esp.ErrNoLoader) {
		c.Warn(err)
	}
	if !reboot {
		_, err = fmt.Fprintln(c.Out, "this node is not healthy, and a reboot would not help: it stays up; see 'nodectl health'")
		return err
	}
	message := "this version is not healthy: rebooting into the previous one"
	if triesArguments() {
		message = "this node is not healthy with its new kernel arguments: rebooting with the previous ones"
	}
	_, err = fmt.Fprintln(c.Out, message)
	return errors.Join(err, c.Out.Flush(), gate.Reboot(context.Background()))
}

func scrubRoot(c *cli.Call) error {
	size, err := gate.Scrub()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.Out, "verified %d MiB of the root file system\n", size>>20)
	return err
}
