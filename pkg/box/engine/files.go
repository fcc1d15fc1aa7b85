package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/cyphar/filepath-securejoin/pathrs-lite"
	"github.com/moby/moby/api/types/mount"
	api "github.com/moby/moby/api/types/network"
	"github.com/moby/sys/user"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// ownFiles writes the files that tell a container who it is and whom it can ask, and returns
// its name and the mounts that put them into place. A container in the network of another one
// has the other's.
func (e *Engine) ownFiles(r *Record) (hostname string, mounts []specs.Mount, err error) {
	if r.Host.NetworkMode.IsContainer() {
		other, err := e.Find(r.Host.NetworkMode.ConnectedContainer())
		if err != nil {
			return "", nil, err
		}
		shared := other.Record()
		for _, name := range []string{"hostname", "hosts", "resolv.conf"} {
			mounts = append(mounts, e.ownFile(r, filepath.Join(e.dir(shared.ID), name)))
		}
		return ownName(&shared), mounts, nil
	}
	hostname = ownName(r)
	for _, file := range []struct {
		name    string
		content []byte
	}{
		{"hostname", []byte(hostname + "\n")},
		{"hosts", e.hosts(r)},
		{"resolv.conf", e.resolvConf(r)},
	} {
		path := filepath.Join(e.dir(r.ID), file.name)
		if err := os.WriteFile(path, file.content, 0o644); err != nil {
			return "", nil, fmt.Errorf("cannot write /etc/%s of the container: %w", file.name, err)
		}
		if users := r.More.Users; users != nil { // its root may change them
			if err := os.Chown(path, int(users.First), int(users.First)); err != nil {
				return "", nil, err
			}
		}
		if !systemFile(r, "/etc/"+file.name) {
			mounts = append(mounts, e.ownFile(r, path))
		}
	}
	return hostname, mounts, nil
}

func (e *Engine) ownFile(r *Record, path string) specs.Mount {
	options := []string{"rbind", "rprivate"}
	if r.Host.ReadonlyRootfs {
		options = append(options, readOnly(mount.BindOptions{}))
	}
	return specs.Mount{Destination: "/etc/" + filepath.Base(path), Type: "bind", Source: e.inDockerDir(r.ID, path), Options: options}
}

// ownName is what a container is called inside. In the machine's network it is the machine.
func ownName(r *Record) string {
	if r.Config.Hostname != "" {
		return r.Config.Hostname
	}
	name, _ := os.Hostname()
	return name
}

func (e *Engine) hosts(r *Record) []byte {
	var out bytes.Buffer
	if r.Host.NetworkMode.IsHost() {
		machine, err := os.ReadFile("/etc/hosts")
		if err == nil {
			out.Write(machine)
		}
	} else if disablesIPv6(r) {
		out.WriteString("127.0.0.1\tlocalhost\n")
	} else {
		out.WriteString("127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\nfe00::\tip6-localnet\nff00::\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n")
	}
	for _, extra := range r.Host.ExtraHosts {
		name, address, _ := strings.Cut(strings.Replace(extra, "=", ":", 1), ":")
		addresses := []string{strings.Trim(address, "[]")}
		if address == spec.HostGateway {
			addresses = e.hostGateways()
		}
		for _, address := range addresses {
			fmt.Fprintf(&out, "%s\t%s\n", address, name)
		}
	}
	return slices.Concat(out.Bytes(), ownHosts(r), e.linked(r))
}

// ownHosts returns the lines of /etc/hosts for a container's own addresses.
func ownHosts(r *Record) []byte {
	var out bytes.Buffer
	own := r.Config.Hostname
	if r.Config.Domainname != "" {
		own += "." + r.Config.Domainname
	}
	if short, _, long := strings.Cut(own, "."); long {
		own += " " + short
	}
	for _, name := range inOrder(r) {
		endpoint := cmp.Or(r.Networks[name], &api.EndpointSettings{})
		for _, address := range []netip.Addr{endpoint.IPAddress, endpoint.GlobalIPv6Address} {
			if address.IsValid() {
				fmt.Fprintf(&out, "%s\t%s\n", address, own)
			}
		}
	}
	return out.Bytes()
}

// gateway is where a container on the usual network finds the machine.
func (e *Engine) gateway() string {
	if e.config.Gateway.IsValid() {
		return e.config.Gateway.String()
	}
	bridge, err := e.Networks.Find(api.NetworkBridge)
	if err != nil || len(bridge.IPAM.Config) == 0 {
		return "127.0.0.1"
	}
	return bridge.IPAM.Config[0].Gateway.String()
}

// ownUser looks up whom a container's process runs as.
func ownUser(rootfs string, r *Record) (specs.User, string, error) {
	found, home, err := findUser(rootfs, r.Config.User, r.Host.GroupAdd)
	if err != nil || r.More.Group == nil && !r.More.Groups {
		return found, home, err
	}
	if r.More.Group != nil {
		found.GID = *r.More.Group
		found.AdditionalGids[0] = found.GID
	}
	if r.More.Groups { // with a group named, the others of the user do not count
		found, _, err = findUser(rootfs, fmt.Sprintf("%d:%d", found.UID, found.GID), r.Host.GroupAdd)
	}
	return found, home, err
}

// findUser looks a user up in the container's own files.
func findUser(rootfs, who string, groups []string) (specs.User, string, error) {
	passwd, group := inside(rootfs, "/etc/passwd"), inside(rootfs, "/etc/group")
	found, err := user.GetExecUser(who, &user.ExecUser{Home: "/"}, bytes.NewReader(passwd), bytes.NewReader(group))
	if err != nil {
		return specs.User{}, "", errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	more, err := user.GetAdditionalGroups(groups, bytes.NewReader(group))
	if err != nil {
		return specs.User{}, "", errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	u := specs.User{UID: uint32(found.Uid), GID: uint32(found.Gid)}
	for _, gid := range append(append([]int{found.Gid}, found.Sgids...), more...) {
		u.AdditionalGids = append(u.AdditionalGids, uint32(gid))
	}
	return u, found.Home, nil
}

// inside reads a file of a container, which may be a link: never to the machine's.
func inside(rootfs, path string) []byte {
	handle, err := pathrs.OpenInRoot(rootfs, path)
	if err != nil {
		return nil // scratch images have no users
	}
	defer handle.Close()
	if info, err := handle.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil // an image may have a disk of this machine there
	}
	file, err := pathrs.Reopen(handle, unix.O_RDONLY|unix.O_NONBLOCK)
	if err != nil {
		return nil
	}
	defer file.Close()
	const enough = 4 << 20
	content, _ := io.ReadAll(io.LimitReader(file, enough))
	return content
}
