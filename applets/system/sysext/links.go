package sysext

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// linksFile lists the links into aside that may exist. systemd-sysext.service has a condition on it.
const linksFile = aside + "/links.json"

// writableDirs returns the image's links into /var that an extension can have files below.
func writableDirs() map[string]string {
	return map[string]string{"/opt": "/var/opt", "/usr/local": "/var/usrlocal", "/usr/libexec/kubernetes": "/var/libexec/kubernetes"}
}

// isShared reports whether all kinds of software install into a directory, which must then stay writable.
func isShared(dir string) bool {
	others := []string{"/var/opt/bin", "/var/opt/cni", "/var/opt/cni/bin"}
	return filepath.Dir(dir) == "/var/usrlocal" || slices.Contains(others, dir)
}

// updateLinks makes the writable directories show what the extensions have for them, and no more.
func updateLinks() error {
	wanted := map[string]string{}
	for name, dir := range writableDirs() {
		findLinks(aside+name, dir, wanted)
	}
	var earlier []string
	if err := jsonfile.Read(linksFile, &earlier); !errors.Is(err, fs.ErrNotExist) {
		warn(err)
	}
	for _, name := range earlier {
		if wanted[name] == "" && isOurLink(name) {
			warn(os.Remove(name))
		}
	}
	if len(wanted) == 0 {
		return os.RemoveAll(linksFile)
	}
	// The list comes FIRST, so that a power cut leaves no link that it lacks.
	if err := jsonfile.Write(linksFile, slices.Sorted(maps.Keys(wanted)), 0o644); err != nil {
		return fmt.Errorf("cannot link the extensions' files into /opt and /usr/local: %w", err)
	}
	for name, target := range wanted {
		if !isOurLink(name) {
			warn(makeLink(name, target))
		}
	}
	return nil
}

// findLinks adds a link for each entry of an extensions' directory that the node's directory lacks.
func findLinks(from, to string, links map[string]string) {
	if !isDir(from) {
		return
	}
	entries, err := os.ReadDir(from)
	warn(err)
	for _, e := range entries {
		target, name := from+"/"+e.Name(), to+"/"+e.Name()
		isFree := !exists(name) || isOurLink(name)
		isNodesDir := isDir(name) || isShared(name) && !exists(name)
		switch {
		case strings.HasSuffix(name, mergedMark):
		case e.IsDir() && isNodesDir:
			findLinks(target, name, links)
		case isFree:
			links[name] = target
		default:
			warn(fmt.Errorf("the node keeps its own %s; the extension's is %s", name, target))
		}
	}
}

// isOurLink reports whether a path is a link to its own counterpart in aside.
func isOurLink(path string) bool {
	target, _ := os.Readlink(path) // "" for anything but a link
	for name, dir := range writableDirs() {
		if rest, isBelow := strings.CutPrefix(path, dir); isBelow {
			return target == aside+name+rest
		}
	}
	return false
}

func makeLink(name, target string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.Symlink(target, name)
}
