package starter

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// OfPeer returns the service in which the client of a connection runs. That is "" for a remote client,
// and for the services of the image, such as sshd, which only act for somebody else.
func OfPeer(conn net.Conn) string {
	local, isLocal := conn.(*net.UnixConn)
	if !isLocal {
		return ""
	}
	raw, err := local.SyscallConn()
	if err != nil {
		return ""
	}
	var peer *unix.Ucred
	closed := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if closed != nil || err != nil {
		return ""
	}
	service := serviceOfProcess(int(peer.Pid))
	if service == "" || isOfImage(service) || service == serviceOfProcess(os.Getpid()) {
		return ""
	}
	return service
}

func serviceOfProcess(pid int) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // it may have exited
	return serviceIn(string(text))
}

// serviceIn takes the text of /proc/PID/cgroup. The outermost service is the one that PID 1 manages.
func serviceIn(cgroups string) string {
	for line := range strings.Lines(cgroups) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, dir, _ := strings.Cut(rest, ":")
		if controllers != "" && controllers != "name=systemd" {
			continue
		}
		for name := range strings.SplitSeq(dir, "/") {
			if strings.HasSuffix(name, ".service") {
				return strings.TrimPrefix(name, "_") // systemd's escape for a name that the kernel may use
			}
		}
	}
	return ""
}

func isOfImage(service string) bool {
	_, err := os.Stat(filepath.Join("/usr/lib/systemd/system", templateOf(service)))
	return err == nil
}

// templateOf returns the service itself if it is no instance.
func templateOf(service string) string {
	if prefix, _, isInstance := strings.Cut(service, "@"); isInstance {
		return prefix + "@.service"
	}
	return service
}
