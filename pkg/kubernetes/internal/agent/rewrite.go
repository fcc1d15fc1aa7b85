package agent

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// safetyCopy exists while kubeadm replaces files. It does so in place and without syncing, and cannot
// run again if one of them is missing or empty.
const safetyCopy = "/var/lib/kubelet/corebox-files.json"

// rewrite runs a command of kubeadm that replaces the node's certificates, kubeconfigs or static pods.
func rewrite(ctx context.Context, kubeadm string, args ...string) error {
	err := save(safetyCopy, pkiDir+"/*.crt", pkiDir+"/*.key", manifestsDir+"/kube-*.yaml", adminConfig, "/etc/kubernetes/controller-manager.conf",
		"/etc/kubernetes/scheduler.conf", "/var/lib/kubelet/config.yaml", "/var/lib/kubelet/kubeadm-flags.env")
	if err != nil {
		return err
	}
	if err := do(ctx, kubeadm, args...); err != nil {
		return err // the next round repairs
	}
	unix.Sync()
	return remove(safetyCopy)
}

// save copies the files that match some patterns into one.
func save(archive string, patterns ...string) error {
	files := map[string][]byte{}
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		for _, path := range paths {
			files[path], err = os.ReadFile(path)
			if err != nil {
				return err
			}
		}
	}
	text, err := json.Marshal(files)
	if err != nil {
		return err
	}
	return write(archive, text, 0o600)
}

// repair puts ALL saved files back if one is damaged, since keys and certificates belong together.
// It then removes the archive, if there is one.
func repair(archive string) error {
	var files map[string][]byte
	err := jsonfile.Read(archive, &files)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var intact, damaged []string
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if readText(path) == "" {
			damaged = append(damaged, path)
		} else {
			intact = append(intact, path)
		}
	}
	if len(damaged) == 0 {
		unix.Sync()
		return remove(archive)
	}
	for _, path := range append(intact, damaged...) { // in this order, an interrupted repair is repeated
		if err := write(path, files[path], 0o600); err != nil {
			return err
		}
	}
	return remove(archive)
}
