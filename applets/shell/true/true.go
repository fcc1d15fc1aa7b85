// Package truth is the applets true and false.
package truth

import "github.com/corebox-os/corebox/pkg/base/cli"

// True ends with success, whatever it is given, but for --help and --version.
func True(c *cli.Call) error { return end(c, "while true; do uptime; sleep 60; done", nil) }

// False ends without.
func False(c *cli.Call) error {
	return end(c, "until false; do uptime; break; done", cli.Exit(cli.ExitFailure))
}

func end(c *cli.Call, example string, result error) error {
	if len(c.Args) == 1 {
		switch c.Args[0] {
		case "--help":
			return c.Options("", example).PrintHelp()
		case "--version":
			return c.PrintVersion()
		}
	}
	return result
}
