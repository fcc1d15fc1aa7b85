package takeover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"
)

// This file decides whether a repository of backups outlasts the installation.

// errNoDirectory says that the old system lacks the directory of a repository.
var errNoDirectory = errors.New("it has no directory")

// A location is where a directory is stored.
type location struct {
	Path   string // without links
	Mount  string // the mount point above it
	Device string // the kernel's name, if it is on a block device
	Exists bool
}

// checkBackups examines the old system, and fails unless all repositories outlast the installation. keeps tells that of one.
func (i *Installation) checkBackups(old Login, keeps func(repository string) error) (hostname string, err error) {
	if err := keeps(i.Backups); err != nil {
		return "", err
	}
	hostname, repositories, err := i.Examine(old)
	if err != nil {
		return "", err
	}
	for _, repository := range repositories {
		err := keeps(repository)
		if err != nil && !errors.Is(err, errNoDirectory) { // the plan of the recovery has said that
			return "", err
		}
	}
	return hostname, nil
}

// errOldImage says that the installer of an image has left a part of the survey out.
var errOldImage = errors.New("cannot survey it, because the image is too old; build a new one with 'make install'")

// keeps takes a repository as restic does, and the host that the operator has named.
func (o order) keeps(ctx context.Context, old Login, host, repository string) error {
	if !path.IsAbs(repository) {
		return o.checkElsewhere(ctx, host, hostOf(repository))
	}
	f, err := old.survey(ctx, query{Needed: repository})
	if err != nil {
		return err
	}
	if f.Needed.Path == "" {
		return errOldImage
	}
	return o.checkNeeded(repository, f.Needed)
}

// hostOf returns the server of a repository, or "" for the backends that name none.
func hostOf(repository string) string {
	backend, rest, _ := strings.Cut(repository, ":")
	if !slices.Contains([]string{"rest", "s3", "sftp"}, backend) {
		return ""
	}
	for _, scheme := range []string{"https://", "http://", "//"} {
		rest = strings.TrimPrefix(rest, scheme)
	}
	authority, _, _ := strings.Cut(rest, "/")
	authority = authority[strings.LastIndex(authority, "@")+1:]
	if literal, _, isIPv6 := strings.Cut(authority, "]"); isIPv6 {
		return strings.TrimPrefix(literal, "[")
	}
	host, _, _ := strings.Cut(authority, ":")
	return host
}

// checkElsewhere fails if the old system itself serves the backups.
func (o order) checkElsewhere(ctx context.Context, host, server string) error {
	if server == "" {
		return nil
	}
	own := addressesOf(ctx, host)
	for _, prefix := range o.Before.Addresses {
		own = append(own, prefix.Addr())
	}
	isOwn := func(a netip.Addr) bool { return a.IsLoopback() || slices.Contains(own, a) }
	if !strings.EqualFold(server, host) && !slices.ContainsFunc(addressesOf(ctx, server), isOwn) {
		return nil
	}
	const format = "the backups at %s are on this server, which would be erased; choose another server, or copy them elsewhere. " +
		"If that address leads to another host, install with --no-cluster first, and then repeat this command"
	return fmt.Errorf(format, server)
}

// addressesOf returns none for a name that only the server can resolve.
func addressesOf(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all
}

// checkNeeded fails unless the node will have a directory, with its content, under the same name.
func (o order) checkNeeded(dir string, p location) error {
	const later = "install with --no-cluster first, %s, and then repeat this command"
	at := slices.IndexFunc(o.Mounts, func(m carriedMount) bool { return m.Path == p.Mount })
	switch {
	case !p.Exists:
		return fmt.Errorf("%w %s; copy the backups to a disk that stays, or mount theirs", errNoDirectory, dir)
	case o.erases(p.Device):
		return fmt.Errorf("%s is on a disk that would be erased; move the backups to another disk, or keep a copy elsewhere, "+later, dir, "copy them to the node")
	case at < 0:
		return fmt.Errorf("the node would not mount %s, which has %s; "+later, p.Mount, dir, "mount it on the node or copy the backups there")
	}
	onNode := path.Join(o.Mounts[at].Target, strings.TrimPrefix(p.Path, p.Mount))
	if onNode != path.Clean(dir) {
		return fmt.Errorf("the node would have %s as %s; install with --no-cluster first, and then repeat this command with --restore %[2]s", dir, onNode)
	}
	return nil
}
