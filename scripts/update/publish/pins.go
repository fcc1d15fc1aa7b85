package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// pins puts the fixes of Go code into the checkout. rootfs/pinned gets today's date only if none is missing.
func (r *run) pins() error {
	checkout, err := r.enterCopy()
	if err != nil {
		return err
	}
	fixes, err := r.newGoFixes()
	if err != nil {
		return err
	}
	fixes.search(fixes.checkout)
	if err := r.terminal.Context().Err(); err != nil {
		return err
	}
	if err := r.pinUpdates(fixes); err != nil {
		return err
	}
	for _, name := range []string{"go.sum", "go.mod"} {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := atomicfile.Write(filepath.Join(checkout, name), text, 0o644); err != nil {
			return err
		}
	}
	if err := errors.Join(append(fixes.failures, fixes.checkRemaining(fixes.wanted))...); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(checkout, "rootfs/pinned"), []byte(time.Now().UTC().Format(time.DateOnly)+"\n"), 0o666)
}

// pinUpdates gives go.mod the wanted updates, without the mark of a temporary change.
func (r *run) pinUpdates(fixes *goFixes) error {
	if err := r.takeUpdates(goUpdates{toolchain: fixes.wanted.toolchain}); err != nil {
		return err
	}
	if fixes.wanted.toolchain != fixes.checkout.toolchain {
		if err := r.command("go", "mod", "edit", "-go="+strings.TrimPrefix(fixes.wanted.toolchain, "go")); err != nil {
			return err
		}
	}
	return r.updateModules(".", fixes.wanted.list())
}
