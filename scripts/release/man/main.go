// Man writes a man page for each command that the packages install, from the binary's --help.
// scripts/release/install runs it.
//
//	go run ./scripts/release/man BINARY DIRECTORY APPLET...
package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/checks"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 4 {
		log.Fatal("usage: man BINARY DIRECTORY APPLET...")
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		log.Fatalf("cannot write the man pages: %v", err)
	}
}

func write(binary, dir string, applets []string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	names := lists.Map(applets, func(applet string) string { return strings.ReplaceAll(title(applet), " ", "-") })
	for i, applet := range applets {
		program, err := checks.ReadHelp(binary, applet)
		if err != nil {
			return err
		}
		text := page(names[i], checks.Topics(title(applet), program), names)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s.1", names[i])), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// title returns how an applet is typed on a host, where vm and live have no links of their own.
func title(applet string) string {
	if applet == "vm" || applet == "live" {
		return "corebox " + applet
	}
	return applet
}
