package updatectl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func (s *session) status() error {
	status, err := s.client.Status(s.ctx)
	if err != nil {
		return err
	}
	return s.showStatus(status)
}

func (s *session) plain() error { return s.send("") }

// send shows the status once the daemon has seen what the command means for it.
func (s *session) send(value string) error {
	status, err := s.client.Do(s.ctx, control.Command{Verb: s.flags.Command.Name, Value: value})
	if err == nil {
		err = s.client.Watch(s.ctx, func(now control.Status) bool {
			status = now
			brief := now.State == control.Preparing && now.Reason == "" // hooks and the lock may take long
			return now.State == control.Checking || brief
		})
	}
	if err != nil {
		return err
	}
	return s.showStatus(status)
}

func (s *session) channel() error {
	if s.flags.NArg() > 0 || s.flags.Bool("reset") {
		return s.send(s.flags.Args().First())
	}
	status, err := s.client.Status(s.ctx)
	if err != nil {
		return err
	}
	return emit(s, status, status.Channel+"\n")
}

func (s *session) pin() error {
	if s.flags.NArg() > 0 || s.flags.Bool("reset") {
		return s.send(s.flags.Args().First())
	}
	status, err := s.client.Status(s.ctx)
	if err != nil {
		return err
	}
	return s.send(status.Running.Version)
}

func (s *session) urgency(standard string) string {
	switch {
	case s.flags.Bool("force"):
		return "force"
	case s.flags.Bool("no-reboot"):
		return "never"
	case s.flags.Bool("reboot"):
		return "now"
	}
	return standard
}

func (s *session) apply() (err error) {
	command := control.Command{
		Verb: "apply", Value: s.flags.String("version"), Bundle: s.flags.Args().First(), Root: s.flags.String("root"),
		AllowDowngrade: s.flags.Bool("allow-downgrade"), Reboot: s.urgency(""),
	}
	switch _, missing := os.Stat(command.Bundle); {
	case missing != nil && manifest.ValidVersion(command.Bundle) == nil:
		return cli.Usagef("cannot find the bundle %s; for a version, use --version %[1]s", command.Bundle)
	case command.Bundle != "" && command.Value != "":
		return cli.Usagef("cannot combine --version and a bundle, which holds one version")
	case command.Bundle == "" && command.Root != "":
		return cli.Usagef("cannot use --root without a bundle")
	}
	for _, path := range []*string{&command.Bundle, &command.Root} {
		if *path != "" {
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
	}
	return s.follow(command)
}

func (s *session) reboot() error {
	return s.follow(control.Command{Verb: s.flags.Command.Name, Reboot: s.urgency("now")})
}

// follow shows progress until the node reboots or has to wait.
func (s *session) follow(command control.Command) error {
	status, err := s.client.Do(s.ctx, command)
	if err != nil {
		return err
	}
	if status.Busy() {
		meter := newMeter(s.Err)
		err = s.client.Watch(s.ctx, func(now control.Status) bool {
			status = now
			if now.Busy() && !s.json {
				meter.show(now)
			}
			return now.Busy()
		})
		meter.endLine()
	}
	if err := errors.Join(err, s.showStatus(status)); err != nil || status.State == control.Rebooting {
		return err
	}
	switch staged := status.Other.Status == "staged" || status.Other.Status == "trial"; {
	case status.Update != nil && (command.Reboot == "now" || command.Reboot == "force" || status.Failed):
		return fmt.Errorf("cannot finish yet; the request stays in effect until '%s cancel'", s.Name)
	case status.Failed, status.Update != nil && !staged:
		return cli.Exit(cli.ExitFailure)
	}
	return nil
}

func (s *session) watch() error {
	var printErr error
	meter := newMeter(s.Out)
	meter.bar = term.IsTerminal(1)
	err := s.client.Watch(s.ctx, func(status control.Status) bool {
		if s.json {
			printErr = emit(s, status, "")
		} else {
			meter.show(status)
		}
		printErr = errors.Join(printErr, s.Out.Flush())
		return printErr == nil && status.State != control.Rebooting
	})
	return errors.Join(err, printErr)
}

func (s *session) lock() error {
	edit := agent.LockEdit{Max: s.flags.Int("max"), Block: !s.flags.Bool("show") && !s.flags.IsSet("max")}
	if s.flags.IsSet("max") && (edit.Max < 1 || edit.Max > 1000) {
		return cli.Usagef("cannot use --max %d: expected 1 to 1000", edit.Max)
	}
	return s.editLock(edit)
}

func (s *session) unlock() error {
	resume := s.flags.Bool("resume")
	return s.editLock(agent.LockEdit{Unlock: !resume || s.flags.NArg() > 0, Node: s.flags.Args().First(), Resume: resume})
}

func (s *session) editLock(edit agent.LockEdit) error {
	options, err := quietOptions()
	if err != nil {
		return err
	}
	if edit != (agent.LockEdit{}) && os.Getuid() != 0 {
		return errors.New("permission denied: run this as root, with 'sudo updatectl ...'")
	}
	semaphore, err := agent.EditLock(s.ctx, options, edit)
	if err != nil {
		return err
	}
	return s.showLock(semaphore)
}
