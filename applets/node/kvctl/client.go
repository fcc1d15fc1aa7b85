//go:build client

package kvctl

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime"

	ucli "github.com/urfave/cli/v2"
	"go.etcd.io/etcd/client/v3/concurrency"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/linuxonly"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

func fitToBuild(app *ucli.App) {
	linuxonly.Refuse(app, "it needs the whole corebox, on a node or another Linux host",
		"snapshot restore", "backup restore", "backup verify --replay", "import-etcd", "recover", "lock --stop-on-loss")
}

// The shared tables name these, and fitToBuild keeps them from being called.

func importEtcd(*ucli.Context) error                                 { return errors.ErrUnsupported }
func (*tool) restore(*ucli.Context) error                            { return errors.ErrUnsupported }
func (*tool) restoreBackup(*ucli.Context) error                      { return errors.ErrUnsupported }
func (*tool) replayBackups(context.Context, *snapshot.Backups) error { return errors.ErrUnsupported }
func (*tool) recover() *ucli.Command                                 { return &ucli.Command{Name: "recover"} }

func (*request) runFenced(context.Context, *concurrency.Session, *concurrency.Mutex) error {
	return errors.ErrUnsupported
}

// askSecret asks on the terminal, whatever standard input is.
func askSecret(question string) (string, error) {
	device := "/dev/tty"
	if runtime.GOOS == "windows" {
		device = "CONIN$"
	}
	terminal, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = terminal.Close() }()
	// In raw mode Ctrl-C sends no signal, which would leave the echo off.
	before, err := term.MakeRaw(int(terminal.Fd()))
	if err != nil {
		return "", err
	}
	defer func() { _ = term.Restore(int(terminal.Fd()), before) }()
	return term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{terminal, os.Stderr}, "").ReadPassword(question)
}
