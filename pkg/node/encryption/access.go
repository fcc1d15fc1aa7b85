package encryption

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/boot"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

type (
	// Access is what makes a locked node reachable. It is stored in clear.
	Access = sealed.Access
	// A Cluster is where a locked node asks for approval.
	Cluster = sealed.Cluster
)

// ReadAccess collects the Access of the running node, but for its cluster.
func (Host) ReadAccess() (Access, error) {
	given, _ := os.ReadFile(handover.SystemCredentials + "/ssh.authorized_keys.core") // most nodes have none
	keys, err := boot.AdminKeys(given)
	if err != nil {
		return Access{}, fmt.Errorf("cannot read the administrators' SSH keys: %w", err)
	}
	id, _ := os.ReadFile("/etc/machine-id") // init makes one
	return Access{
		MachineID: strings.TrimSpace(string(id)), Keys: withoutComments(string(keys)),
		Network: PublicNetwork(os.DirFS("/etc/systemd/network")), NoRescue: exists("/etc/corebox/no-rescue"),
	}, nil
}

func withoutComments(text string) string {
	var kept strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' && line[0] != ';' {
			kept.WriteString(line + "\n")
		}
	}
	return kept.String()
}

// PublicNetwork returns networkd's files, except those with a key or a password in them.
func PublicNetwork(dir fs.FS) map[string]string {
	files := map[string]string{}
	for _, pattern := range []string{"*.network", "*.netdev", "*.link", "*.d/*.conf"} {
		names, _ := fs.Glob(dir, pattern) // the pattern is valid
		for _, name := range names {
			data, err := fs.ReadFile(dir, name)
			text := withoutComments(string(data))
			if err == nil && !hasSecret(text) {
				files[name] = text
			}
		}
	}
	return files
}

func hasSecret(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool {
		setting, _, _ := strings.Cut(strings.ToLower(line), "=")
		if strings.TrimSpace(setting) == "aduserportkey" { // a number that LACP sends in clear
			return false
		}
		return strings.Contains(setting, "key") || strings.Contains(setting, "password")
	})
}

// Sync brings the header up to date on a node that the TPM has unlocked, and leaves the node key
// for noded to deposit with the cluster.
func (Host) Sync(a Access) error {
	policy, err := currentPolicy()
	if err != nil {
		return err
	}
	return withVolume(func(v *sealed.Volume) error {
		if a.Keys != "" { // somebody can log in, and store data
			if err := v.Use(); err != nil {
				return err
			}
		}
		if err := settleBoot(v, policy); err != nil {
			return err
		}
		if err := remind(v); err != nil {
			return err
		}
		if err := leaveDeposit(v, policy); err != nil {
			return err
		}
		if err := v.SetAccess(a); err != nil {
			return fmt.Errorf("cannot store the SSH keys and the network files for a locked boot: %w", err)
		}
		return v.AcceptKeyFile()
	})
}

func leaveDeposit(v *sealed.Volume, policy tpm.Policy) error {
	deposit, err := v.Deposit(policy)
	if err != nil {
		return err
	}
	return jsonfile.Write(handover.DepositFile, deposit, 0o600)
}

func remind(v *sealed.Volume) error {
	if v.Recovery() != sealed.Unseen {
		return os.RemoveAll(handover.UnsavedFile)
	}
	const text = "Nobody has saved the recovery key of this node's encrypted STATE: run 'sudo nodectl state recovery-key'.\n\n"
	if err := os.MkdirAll(path.Dir(handover.UnsavedFile), 0o755); err != nil {
		return err
	}
	return atomicfile.Write(handover.UnsavedFile, []byte(text), 0o644)
}

// OfferAccess writes the Access in a partition's header to where init takes it from.
func OfferAccess(partition string) error {
	return withPartition(partition, func(d *disk.Disk) error {
		v, err := sealed.Open(d, d.Size)
		if err != nil {
			return err
		}
		return writeAccess(handover.AccessDir, v.Access())
	})
}

// writeAccess lays the files out as a STATE has them. Their names may be an attacker's.
func writeAccess(dir string, a Access) error {
	const etc = handover.AccessEtc + "/"
	files := map[string]string{etc + "ssh/authorized_keys.d/core": a.Keys}
	if a.MachineID != "" {
		files["lib/corebox/machine-id"] = a.MachineID + "\n"
	}
	if a.NoRescue {
		files[etc+"corebox/no-rescue"] = ""
	}
	for name, text := range a.Network {
		if filepath.IsLocal(name) {
			files[etc+"systemd/network/"+name] = text
		}
	}
	var problems []error // each file that is written helps
	for name, text := range files {
		name = path.Join(dir, name)
		err := os.MkdirAll(path.Dir(name), 0o755)
		if err == nil {
			err = os.WriteFile(name, []byte(text), 0o644)
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}
