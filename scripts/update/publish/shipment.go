package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/scripts/image/debian"
)

// shipmentFile is below the prefix, so that it outlasts the clone, and a `make install` with older pins.
const shipmentFile = "share/corebox/upgrade.json"

// A shipment describes the last release that `make upgrade` has installed. Its versions are minimums for the next.
type shipment struct {
	Version    string                         `json:"version"`
	SourceDate string                         `json:"sourceDate"`
	Input      string                         `json:"input"` // see upgrade.hashInput
	Images     map[arch.Arch]payload.Image    `json:"images"`
	Go         string                         `json:"go"`
	Modules    []string                       `json:"modules,omitempty"` // as PATH@VERSION
	Packages   map[arch.Arch][]debian.Package `json:"packages"`
}

// readShipment returns the zero value if there has been none.
func readShipment(prefix string) (s shipment, err error) {
	file := filepath.Join(prefix, shipmentFile)
	err = jsonfile.Read(file, &s)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil && slices.ContainsFunc(s.Modules, func(update string) bool { return !isModuleUpdate(update) }) {
		err = errors.New("a module is not like PATH@VERSION")
	}
	if err != nil {
		return s, fmt.Errorf("cannot tell which fixes the nodes have: %s: %w; delete it to start from the pins", file, err)
	}
	return s, nil
}

// write adds the locks of the current directory.
func (s shipment) write(prefix string) error {
	s.Packages = map[arch.Arch][]debian.Package{}
	for _, a := range arch.All() {
		lock, err := debian.ReadLock(debian.LockFile(a))
		if err != nil {
			return err
		}
		s.Packages[a] = lock
	}
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(prefix, shipmentFile), append(text, '\n'), 0o644)
}

// raiseLocks gives each package in the locks of the current directory its shipped version, if that is newer.
func (s shipment) raiseLocks() error {
	for a, shipped := range s.Packages {
		lock, err := debian.ReadLock(debian.LockFile(a))
		if err != nil {
			return err
		}
		isRaised := false
		for _, p := range shipped {
			i := slices.IndexFunc(lock, func(pinned debian.Package) bool { return pinned.Asked() == p.Asked() })
			if i >= 0 && lock[i] != p && debian.Older(lock[i].Version, p.Version) {
				lock[i], isRaised = p, true
			}
		}
		if !isRaised {
			continue
		}
		if err := debian.WriteLock(debian.LockFile(a), "The checkout's packages, or the newer ones that were shipped.\n", lock); err != nil {
			return err
		}
	}
	return nil
}
