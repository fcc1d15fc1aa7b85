package boxd

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/activation"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
)

// usual is where the docker command looks for an engine.
const usual = "unix:///run/docker.sock"

// listen is where clients come in.
type listen struct {
	addresses []string
	group     string
	daemonconfig.TLS
}

func (l *listen) open() (all []net.Listener, err error) {
	if len(l.addresses) == 0 {
		l.addresses = []string{usual}
	}
	for _, address := range l.addresses {
		scheme, rest, _ := strings.Cut(address, "://")
		var opened []net.Listener
		switch scheme {
		case "unix":
			if slices.ContainsFunc(all, func(open net.Listener) bool { return sameFile(open.Addr().String(), rest) }) {
				continue // systemd has passed it
			}
			opened, err = l.unix(rest)
		case "tcp":
			opened, err = l.tcp(rest)
		case "fd":
			if opened, err = activation.Listeners(); err == nil && len(opened) == 0 {
				err = errors.New("systemd has passed no socket; start boxd.socket, or use unix://")
			}
		default:
			err = errors.New("use unix://, tcp:// or fd://")
		}
		if err == nil {
			err = l.Secure(opened)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
		}
		all = append(all, opened...)
	}
	return all, nil
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	second, other := os.Stat(b)
	return err == nil && other == nil && os.SameFile(first, second)
}

// criPath returns the default CRI socket: the one that systemd has passed, wherever exec-root is.
func criPath(execRoot string, all []net.Listener) string {
	const name = "cri.sock"
	for _, l := range all {
		if path := l.Addr().String(); filepath.Base(path) == name {
			return path
		}
	}
	return filepath.Join(execRoot, name)
}

// forPods takes the socket for kubelets out of those that systemd has passed, or makes it.
func forPods(path string, all []net.Listener) (pods net.Listener, others []net.Listener, err error) {
	at := slices.IndexFunc(all, func(l net.Listener) bool { return l.Addr().String() == path })
	if at < 0 {
		pods, err = socket(path)
		return pods, all, err
	}
	pods = all[at]
	return pods, slices.Delete(all, at, at+1), nil
}

// socket makes a unix socket for members of its group, which is root's.
func socket(path string) (net.Listener, error) {
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close()
		return nil, errors.New("another daemon is listening")
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o711); err != nil {
		return nil, err
	}
	old := unix.Umask(0o117)
	defer unix.Umask(old)
	return net.Listen("unix", path)
}

func (l *listen) unix(path string) ([]net.Listener, error) {
	listener, err := socket(path)
	if err != nil || l.group == "" {
		return []net.Listener{listener}, err
	}
	gid, err := owner.GroupID(l.group)
	if err != nil {
		return nil, fmt.Errorf("cannot find the group %s: %w", l.group, err)
	}
	return []net.Listener{listener}, os.Chown(path, 0, int(gid))
}

func (l *listen) tcp(address string) ([]net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	return []net.Listener{listener}, err
}
