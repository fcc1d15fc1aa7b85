// Package checks holds the tests of the repository as a whole: import direction, the manual and the
// released API. Its exported names serve the tests in package applets that need the binary.
package checks

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Command is an applet or one of its subcommands, as its --help describes it.
type Command struct {
	Path     []string // such as kvctl, lease, grant
	Aliases  []string
	Summary  string // from the parent's list; empty for an applet
	Help     string
	Flags    []string // with their dashes
	Commands []Command
}

func (c Command) String() string { return strings.Join(c.Path, " ") }

// Find returns the subcommand with a name or an alias.
func (c Command) Find(name string) (Command, bool) {
	return lists.Find(c.Commands, func(sub Command) bool { return slices.Contains(sub.Aliases, name) })
}

// All returns c and every command below it, parents first.
func (c Command) All() []Command {
	all := []Command{c}
	for _, sub := range c.Commands {
		all = append(all, sub.All()...)
	}
	return all
}

// ReadHelp runs an applet, and each subcommand that it lists, with --help. binary is a multicall
// binary; if it is empty, the applet is found on PATH.
func ReadHelp(binary, applet string) (Command, error) {
	r := helpReader{
		binary:  binary,
		command: regexp.MustCompile(`^  ([a-z][a-z0-9-]*(?:, [a-z][a-z0-9-]*)*)\*? +([A-Z][a-z].*)`),
		flags:   regexp.MustCompile(`^ {2,8}(-\S+(?: [^-\s]\S*,| ?-\S+)*)`),
		flag:    regexp.MustCompile(`(?:^| )(--?\w[\w.-]*)`),
	}
	return r.read(Command{Path: []string{applet}}, "")
}

type helpReader struct {
	binary               string
	command, flags, flag *regexp.Regexp
}

func (r helpReader) read(c Command, parentHelp string) (Command, error) {
	argv := append(slices.Clone(c.Path), "--help")
	if r.binary != "" {
		argv = slices.Insert(argv, 0, r.binary)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix:///nonexistent/docker.sock") // box hides the options that an engine lacks
	out, err := cmd.CombinedOutput()
	if err != nil {
		return c, fmt.Errorf("%s --help: %w\n%s", c, err, out)
	}
	if c.Help = string(out); c.Help == parentHelp {
		return c, nil
	}
	text, _, _ := strings.Cut(c.Help, "\nExample")
	for line := range strings.Lines(text) {
		if names := r.flags.FindStringSubmatch(line); names != nil {
			for _, flag := range r.flag.FindAllStringSubmatch(names[1], -1) {
				c.Flags = append(c.Flags, flag[1])
			}
		}
		if m := r.command.FindStringSubmatch(line); m != nil && m[1] != c.Path[0] {
			names := strings.Split(m[1], ", ")
			sub, err := r.read(Command{Path: append(slices.Clone(c.Path), names[0]), Aliases: names, Summary: m[2]}, c.Help)
			if err != nil {
				return c, err
			}
			c.Commands = append(c.Commands, sub)
		}
	}
	return c, nil
}
