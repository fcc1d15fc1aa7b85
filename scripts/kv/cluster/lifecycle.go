package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Stop ends the process as systemd does, and waits for it.
func (m *Member) Stop() error {
	if err := m.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-m.done:
		return nil
	case <-time.After(time.Minute):
		return fmt.Errorf("%s did not stop within a minute", m.Name)
	}
}

// Wipe kills the process and removes its data directory.
func (m *Member) Wipe() error {
	m.Kill()
	return os.RemoveAll(m.DataDir())
}

// Install makes the next Start run another program.
func (m *Member) Install(program string) error {
	program, err := filepath.Abs(program)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("/run", m.Name)
	if err != nil {
		return err
	}
	m.args[0] = filepath.Join(dir, "etcd")
	return os.Symlink(program, m.args[0])
}

// DataDir is the member's data directory.
func (m *Member) DataDir() string { return filepath.Join(m.dir, "data") }

// HostAddress is where the members of a cluster reach this process.
func HostAddress(cluster int) string { return address(cluster, clients, 254) }
