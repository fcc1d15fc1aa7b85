// Package ldd is the applet ldd. Like glibc's, it has the system's dynamic linker list the
// libraries, and starts neither the program nor a linker that the program names.
package ldd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/glibc"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main prints the shared libraries that programs need.
func Main(c *cli.Call) error {
	// Installers take the last word of this line for the version of glibc.
	if version, err := glibc.Version(); err == nil && slices.Equal(c.Args, []string{"--version"}) {
		_, err := fmt.Fprintf(c.Out, "%s (corebox) for GNU libc (GLIBC) %s\n", c.Name, version)
		return err
	}
	environ := append(os.Environ(), "LD_TRACE_LOADED_OBJECTS=1")
	set := func(variables ...string) func(string) error {
		return func(string) error { environ = append(environ, variables...); return nil }
	}
	o := c.Options("FILE...", "ldd /opt/bin/node")
	o.Func(set("LD_VERBOSE=yes"), 'v', "verbose", "", "print the versions of symbols too")
	o.Func(set("LD_WARN=yes"), 'd', "data-relocs", "", "report missing objects")
	o.Func(set("LD_WARN=yes", "LD_BIND_NOW=yes"), 'r', "function-relocs", "", "report missing objects and functions")
	files, err := o.ParseSome("file")
	if err != nil {
		return err
	}
	for _, file := range files {
		if len(files) > 1 {
			_, _ = fmt.Fprintf(c.Out, "%s:\n", file) // the final flush reports an error
		}
		if err := list(c, file, environ); err != nil {
			c.Warn(cli.Cannot("list the libraries of", file, err))
		}
	}
	return nil
}

func list(c *cli.Call, file string, environ []string) error {
	const isLibrary = 2 // the exit code of --verify
	if info, err := os.Stat(file); err != nil {
		return err
	} else if !info.Mode().IsRegular() {
		return errors.New("not a regular file")
	}
	if !strings.HasPrefix(file, "/") {
		file = "./" + file
	}
	err := exec.Command(glibc.Loader(), "--verify", file).Run()
	exit, hasRun := errors.AsType[*exec.ExitError](err)
	if hasRun && exit.ExitCode() != isLibrary {
		return errors.New("not a dynamic executable")
	}
	cmd := exec.Command(glibc.Loader(), file)
	cmd.Env, cmd.Stdout, cmd.Stderr = environ, c.Out, c.Err
	return cmd.Run()
}
