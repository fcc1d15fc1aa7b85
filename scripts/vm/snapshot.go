package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// memoryFile is the file of a snapshot that has the memory and the state of the devices.
const memoryFile = "memory"

// Suspend writes a snapshot of the machine to a directory, and switches it off. The machine
// must have one disk and no TPM.
func (m *Machine) Suspend(ctx context.Context, snapshot string) error {
	qmp := m.process.Load().qmp
	if _, err := qmp.Execute("stop", nil); err != nil {
		return err
	}
	// The default limit is meant for a network.
	if _, err := qmp.Human("migrate_set_parameter max-bandwidth 10G"); err != nil {
		return err
	}
	if _, err := qmp.Execute("migrate", map[string]string{"uri": "exec:cat >" + memoryOf(snapshot)}); err != nil {
		return err
	}
	if err := m.awaitMigration(ctx); err != nil {
		return fmt.Errorf("cannot save the VM's memory: %w", err)
	}
	m.PowerCut() // a completed migration has flushed the disk
	return copyFiles(ctx, m.Disk, m.vars, snapshot)
}

// Resume starts a copy of a suspended machine on a restricted network. config must describe
// the same image and hardware, but may have other Ports and Servers. The guest's clock goes on
// from the time of the snapshot.
func Resume(ctx context.Context, config Config, snapshot string) (*Machine, error) {
	config.Restrict = true
	m, err := prepare(ctx, config)
	if err != nil {
		return nil, err
	}
	disk := filepath.Join(snapshot, filepath.Base(m.Disk))
	vars := filepath.Join(snapshot, filepath.Base(m.vars))
	if err := copyFiles(ctx, disk, vars, config.Dir); err != nil {
		return nil, err
	}
	m.config.Args = append([]string{"-incoming", "exec:cat " + memoryOf(snapshot)}, config.Args...)
	if err := m.Start(ctx); err != nil {
		return nil, err
	}
	m.Change(func(c *Config) { c.Args = config.Args }) // a reboot starts from the disk
	err = m.awaitMigration(ctx)
	if err == nil {
		_, err = m.process.Load().qmp.Execute("cont", nil)
	}
	if err != nil {
		m.PowerCut()
		return nil, fmt.Errorf("cannot load the snapshot in %s: %w; QEMU's output: %s", snapshot, err, m.Console)
	}
	return m, nil
}

// memoryOf returns the path of a snapshot's memory, quoted for the shell that QEMU starts.
func memoryOf(snapshot string) string {
	return "'" + strings.ReplaceAll(filepath.Join(snapshot, memoryFile), "'", `'\''`) + "'"
}

// awaitMigration waits until QEMU has saved or loaded the memory.
func (m *Machine) awaitMigration(ctx context.Context) error {
	for {
		reply, err := m.process.Load().qmp.Execute("query-migrate", nil)
		if err != nil {
			return err
		}
		var migration struct{ Status string }
		if err := json.Unmarshal(reply, &migration); err != nil {
			return err
		}
		switch migration.Status {
		case "completed":
			return nil
		case "failed":
			return errors.New(string(reply))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func copyFiles(ctx context.Context, disk, vars, dir string) error {
	if output, err := exec.CommandContext(ctx, "cp", "--", disk, vars, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot copy the VM's disk and variables: %w: %s", err, output)
	}
	return nil
}
