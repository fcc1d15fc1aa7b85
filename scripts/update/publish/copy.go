package main

import (
	"os"
	"path/filepath"
	"strings"
)

// copyDir is where an upgrade and `make pins` change the locks and go.mod. Its build directory stays between runs.
const copyDir = "build/fixes"

// sourceFiles are the patterns of all that a build reads.
const sourceFiles = "Makefile VERSION LICENSE go.mod go.sum *.go applets pkg rootfs scripts"

// enterCopy makes a fresh copy of the checkout, with its uncommitted changes, the current directory. So a
// run changes no tracked file, even if it is killed. It returns the checkout's path.
func (r *run) enterCopy() (checkout string, err error) {
	checkout, err = os.Getwd()
	if err != nil {
		return "", err
	}
	if err := r.lockDir(copyDir); err != nil {
		return "", err
	}
	// The caches of packages are shared: a package is found there by its hash.
	const script = `mkdir -p "$1/build" build/apt build/apt-arm64 build/logs
		find "$1" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
		cp -a ` + sourceFiles + ` "$1"
		ln -sf -t "$1/build" ../../apt ../../apt-arm64 ../../logs`
	if err := r.command("sh", "-ec", script, "sh", copyDir); err != nil {
		return "", err
	}
	if database := os.Getenv("VULNDB"); database != "" && !filepath.IsAbs(database) && !strings.Contains(database, "://") {
		if err := os.Setenv("VULNDB", filepath.Join(checkout, database)); err != nil {
			return "", err
		}
	}
	if err := os.Chdir(copyDir); err != nil {
		return "", err
	}
	r.moduleFiles = map[string][]byte{}
	for _, name := range []string{"go.mod", "go.sum"} {
		r.moduleFiles[name], err = os.ReadFile(name)
		if err != nil {
			return "", err
		}
	}
	return checkout, nil
}
