// Package confined tells whether a process is kept from becoming root. sudo and the system bus
// grant root's powers over a socket, so they have to ask what the kernel asks at a setuid program.
package confined

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Check refuses the peer of a socket if a setuid program could not make it root.
func Check(socket int, peer *unix.Ucred) error {
	if peer.Uid == 0 {
		return nil
	}
	dir := fmt.Sprintf("/proc/%d/", peer.Pid)
	status, err := os.ReadFile(dir + "status")
	if err != nil {
		return fmt.Errorf("cannot inspect the calling process: %w", err)
	}
	// Both are empty on a kernel without user namespaces.
	theirMap, _ := os.ReadFile(dir + "uid_map")
	ownMap, _ := os.ReadFile("/proc/self/uid_map")
	// What was read is the peer's only if that still has its PID.
	if err := checkAlive(socket); err != nil {
		return fmt.Errorf("cannot inspect the calling process: %w", err)
	}
	const needed = 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID
	bounds, _ := strconv.ParseUint(statusField(status, "CapBnd"), 16, 64) // 0 refuses
	switch {
	case statusField(status, "NoNewPrivs") != "0":
		return errors.New(`the "no new privileges" flag is set, which keeps this process from becoming root; see NoNewPrivileges= in its unit`)
	case bounds&needed != needed:
		return errors.New("the capability bounding set keeps this process from becoming root; see CapabilityBoundingSet= in its unit")
	case !bytes.Equal(theirMap, ownMap):
		return errors.New("a process in a user namespace cannot become root outside it")
	}
	return nil
}

func checkAlive(socket int) error {
	process, err := unix.GetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_PEERPIDFD)
	if errors.Is(err, unix.ENOPROTOOPT) { // before Linux 6.5
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(process) }()
	err = unix.PidfdSendSignal(process, 0, nil, 0)
	if errors.Is(err, unix.EPERM) { // it exists, and we lack CAP_KILL
		return nil
	}
	return err
}

func statusField(status []byte, name string) string {
	_, rest, _ := strings.Cut(string(status), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}
