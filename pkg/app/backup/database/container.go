package database

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	api "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"
)

// This file reads a container's variables and files.

// A container is what was seen of a container at some instant.
type container struct {
	api.InspectResponse
	boxd    client.APIClient
	env     map[string]string
	init    process
	servers []*Server
	others  []process // the processes that descend from init, and not from a server
}

func inspect(ctx context.Context, boxd client.APIClient, id string) (*container, error) {
	found, err := boxd.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil {
		return nil, err
	}
	c := &container{InspectResponse: found.Container, boxd: boxd, env: map[string]string{}}
	for _, variable := range c.Config.Env {
		name, value, _ := strings.Cut(variable, "=")
		c.env[name] = value
	}
	if c.State.Running {
		c.init = readProcess(c.State.Pid)
		c.classify(c.init)
	}
	return c, nil
}

// variable returns the first value that any of the given variables has, itself or in the file that its _FILE form names.
// linuxserver's images spell that form FILE__NAME.
func (c *container) variable(names ...string) string {
	for _, name := range names {
		if value := c.env[name]; value != "" {
			return value
		}
		for _, file := range []string{c.env[name+"_FILE"], c.env["FILE__"+name]} {
			if value := strings.TrimRight(c.read(file), "\n"); value != "" {
				return value
			}
		}
	}
	return ""
}

// at calls use with a path on the node for a file of the container, if that exists. No symlink leads out of the container.
func (c *container) at(name string, use func(pinned string)) {
	if name == "" {
		return
	}
	if !path.IsAbs(name) {
		name = path.Join("/", c.Config.WorkingDir, name)
	}
	root, err := unix.Open(c.init.path("root"), unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer func() { _ = unix.Close(root) }() // it is only a path
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS}
	fd, err := unix.Openat2(root, name, how)
	for tries := 0; err == unix.EAGAIN && tries < 100; tries++ { // something on the node was renamed or mounted meanwhile
		fd, err = unix.Openat2(root, name, how)
	}
	if err != nil {
		return
	}
	defer func() { _ = unix.Close(fd) }() // likewise
	use(fmt.Sprintf("/proc/self/fd/%d", fd))
}

// resolve returns a path without its symlinks, or "" if there is no such file.
func (c *container) resolve(name string) (resolved string) {
	c.at(name, func(pinned string) { resolved, _ = os.Readlink(pinned) })
	return resolved
}

func (c *container) has(name string) bool { return c.resolve(name) != "" }

// read returns the beginning of a regular file, or "".
func (c *container) read(name string) string { return c.readStart(name, 1<<20) }

func (c *container) readStart(name string, most int64) (text string) {
	c.at(name, func(pinned string) {
		if info, err := os.Stat(pinned); err != nil || !info.Mode().IsRegular() {
			return
		}
		file, err := os.OpenFile(pinned, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return
		}
		content, _ := io.ReadAll(io.LimitReader(file, most)) // a part of a password is refused
		_ = file.Close()                                     // it was only read
		text = string(content)
	})
	return text
}

// list returns the entries of a directory.
func (c *container) list(dir string) (entries []fs.DirEntry, err error) {
	err = fmt.Errorf("cannot open %s", dir)
	c.at(dir, func(pinned string) { entries, err = os.ReadDir(pinned) })
	return entries, err
}

// below returns the rest of a path that is in a directory, or "." for the directory itself.
func below(dir, name string) (rest string, isBelow bool) {
	if name == dir {
		return ".", true
	}
	rest, isBelow = strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/")
	return rest, isBelow && dir != ""
}
