package resolv

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Local is the address of noded's DNS server on every node. It is not a loopback address, so
// that containers reach it, and lies in a range that the internet does not route (RFC 2544).
const Local = "198.19.53.53"

// marker exists while Conf is to name Local.
const marker = "/run/corebox/resolv.local"

// UseLocal makes Local the first name server of Conf, or removes it. The network's servers
// stay listed after it, and take over while nothing listens there.
func UseLocal(root string, use bool) error {
	path := filepath.Join(root, marker)
	var err error
	if use {
		err = atomicfile.Write(path, nil, 0o644)
	} else {
		err = os.Remove(path)
	}
	if !use && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return Update(root)
}

// Update writes Conf from State, both below root. Two processes may call it at once: each
// writes until the file matches inputs that it read AFTER its write.
func Update(root string) error {
	for written := ""; ; {
		state, err := os.ReadFile(filepath.Join(root, State))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot read the network's name servers: %w", err)
		}
		conf := Render(string(state))
		if _, err := os.Stat(filepath.Join(root, marker)); err == nil {
			comment, rest, _ := strings.Cut(conf, "\n")
			conf = comment + "\nnameserver " + Local + "\n" + rest
		}
		if conf == written {
			return nil
		}
		if err := atomicfile.Write(filepath.Join(root, Conf), []byte(conf), 0o644); err != nil {
			return err
		}
		written = conf
	}
}
