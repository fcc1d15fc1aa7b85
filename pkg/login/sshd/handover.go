package sshd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// The daemon gives the process of each connection a handover as this file, and says so in the
// environment.
const (
	handoverFD       = 4
	handoverVariable = "COREBOX_SSHD_HANDOVER"
)

// A handover is what the daemon has read for all connections, so that neither a half-edited
// file nor a failed disk locks anybody out.
type handover struct {
	Config   sshconfig.Config
	HostKeys keyFiles
}

// file returns the handover in a file that is in memory and has no name.
func (h handover) file() (*os.File, error) {
	fd, err := unix.MemfdCreate("sshd-handover", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "handover")
	if err := json.NewEncoder(f).Encode(h); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// receiveHandover reads and closes the file, which no session may inherit.
func receiveHandover() (handover, error) {
	f := os.NewFile(handoverFD, "handover")
	defer func() { _ = f.Close() }()
	var h handover
	if err := json.NewDecoder(io.NewSectionReader(f, 0, math.MaxInt64)).Decode(&h); err != nil {
		return h, fmt.Errorf("cannot read the daemon's settings: %w", err)
	}
	return h, nil
}
