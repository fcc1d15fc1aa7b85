// Package kvctl is the applet kvctl: it asks and steers a replicated store, kvd or etcd.
// Verbs, options, environment, output and exit codes are those of etcdctl 3.7, so that
// scripts and habits carry over; it answers to that name too. What is more than flags and
// one call stands in the packages below this one.
package kvctl

import (
	"errors"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// Main runs the verb that the call names.
func Main(c *cli.Call) error {
	t := &tool{Call: c}
	defer t.disconnect()
	app := &ucli.App{
		Usage:       "Manage a kvd or etcd key-value store",
		Description: c.Name + " put greeting hello\n" + c.Name + " get --prefix greet\n" + c.Name + " endpoint status -w table",
		Flags:       connectionFlags(),
		Commands: slices.Concat(t.keys(), t.folders(), t.exports(), t.cluster(), t.locks(), t.users(), t.files(),
			[]*ucli.Command{t.edit(), t.top(), t.makeMirror(), t.check(), t.recover(), t.quota()}, t.about()),
	}
	fitToBuild(app)
	c.Args = verb.HelpAsOption(app, c.Args)
	if at := slices.Index(c.Args, "--"); at >= 0 {
		t.program = c.Args[at+1:]
	}
	c.Args = verb.Cobra(app, c.Args)
	return t.end(verb.Run(c, app))
}

// end prints an error as etcdctl does, and what to do about it.
func (t *tool) end(err error) error {
	if err == nil {
		return nil
	}
	coded, isCoded := errors.AsType[*exitcode.Error](err)
	if !isCoded {
		return cli.ExitWith(exitcode.Failure, err) // help, or a wrong command line
	}
	t.Out.Flush()
	if errors.Is(err, exitcode.Silent) {
		return cli.Exit(coded.Code)
	}
	fmt.Fprintf(t.Err, "Error: %v\n", err)
	if next := hint(coded.Err); next != "" {
		fmt.Fprintf(t.Err, "%s: %s\n", t.Name, next)
	}
	return cli.Exit(coded.Code)
}
