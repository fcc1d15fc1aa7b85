package boot

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
)

// SavedNetwork holds the node's own /etc/systemd/network during a rescue boot, which tries DHCP first.
const SavedNetwork = runDir + "/saved-network"

// salvageState copies from STATE, as far as it can be read, what keeps the node recognisable and
// its administrators admitted. It writes nothing to STATE.
func (b *boot) salvageState() {
	const dir = "/salvage"
	if err := mountReadOnly(dir); err != nil {
		b.say(note, "cannot read the host keys from STATE: %v", err)
		if b.encrypted {
			b.salvageLocked()
			return
		}
		if b.rescue == noRescue {
			b.rescue = rescueFacts{chosen: b.options.Rescue}.reason()
		}
		return
	}
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	if b.rescue == noRescue {
		b.decideRescue(dir)
	}
	s := salvage{from: dir, to: varDir, defaults: etcDir, network: "/run/systemd/network", keys: b.rescueAllowed || b.unsealed}
	if b.rescue != noRescue {
		s.network, s.hostname = SavedNetwork, true
	}
	if err := s.run(); err != nil {
		b.say(problem, "cannot copy all access settings from STATE: %v", err)
	}
}

// mountReadOnly mounts STATE without replaying its journal, by a backup superblock if need be.
func mountReadOnly(dir string) error {
	device, err := os.Readlink(stateLink)
	if err != nil {
		return err
	}
	f, err := os.Open(device)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	condition, err := examine(f)
	if err != nil {
		return err
	}
	options := "noload,errors=continue"
	if backups := ext4.Backups(f); condition == ext4.NoSuperblock && len(backups) > 0 {
		options += fmt.Sprintf(",sb=%d", backups[0]*4) // in KiB
	}
	return mount(device, dir, "ext4", unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, options)
}

// A salvage copies from one /var to another.
type salvage struct {
	from, to string
	defaults string // the image's /etc
	network  string // where the node's network files go
	hostname bool   // only in a rescue boot: a config that is applied again would find the file in its way
	keys     bool   // whether core gets the administrators' keys
}

// run copies all that it can.
func (s salvage) run() error {
	copies := map[string]string{
		"lib/corebox/machine-id":        filepath.Join(s.to, "lib/corebox/machine-id"), // DHCP leases depend on it
		"lib/corebox/ssh":               filepath.Join(s.to, "lib/corebox/ssh"),
		changesDir + "/systemd/network": s.network,
	}
	if s.hostname {
		copies[changesDir+"/hostname"] = filepath.Join(s.to, importsDir, "hostname")
	}
	var problems error
	for name, to := range copies {
		if from := filepath.Join(s.from, name); exists(from) {
			problems = errors.Join(problems, etc.Copy(to, from))
		}
	}
	if s.hostname {
		problems = errors.Join(problems, s.copyPorts())
	}
	if s.keys {
		problems = errors.Join(problems, s.copyKeys())
	}
	return problems
}

// copyPorts adds the SSH port that `nodectl install` has kept to the default one, because the hoster's firewall
// may let no other through. The rest of that file may hold the mistake that has led to the rescue boot.
func (s salvage) copyPorts() error {
	const file = "/ssh/sshd_config.d/90-install.conf"
	root, err := os.OpenRoot(s.from)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	text, _ := readSmall(root, changesDir+file) // other nodes have none
	for line := range strings.Lines(string(text)) {
		var port uint16
		if _, err := fmt.Sscanf(line, "Port %d", &port); err == nil && port != 0 && port != 22 {
			return s.importFile(file, fmt.Appendf(nil, "Port 22\nPort %d\n", port))
		}
	}
	return nil
}

// importFile puts a file into the /etc of this boot.
func (s salvage) importFile(name string, text []byte) error {
	return writeFile(filepath.Join(s.to, importsDir, name), string(text))
}

// revokedKeys is revocation.ClusterFile below STATE. init is too small for that package.
const revokedKeys = "lib/corebox/revoked-ssh-keys"

// adminKeys returns the administrators' keys and some more, without those that the cluster has revoked.
func (s salvage) adminKeys(more []byte) ([]byte, error) {
	root, err := os.OpenRoot(s.from)
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	var keys []byte
	for _, name := range keyFiles(s.table(root, "passwd"), s.table(root, "group")) {
		text, _ := readSmall(root, name) // most do not exist
		if len(text) > 0 {
			keys = append(append(keys, text...), '\n')
		}
	}
	revoked, _ := readSmall(root, revokedKeys) // most nodes have none
	return withoutRevoked(append(keys, more...), strings.Fields(string(revoked))), nil
}

// withoutRevoked drops the lines with a key that has one of some fingerprints.
func withoutRevoked(keys []byte, fingerprints []string) (kept []byte) {
	isRevoked := func(word string) bool {
		key, err := base64.StdEncoding.DecodeString(word)
		digest := sha256.Sum256(key)
		return err == nil && slices.Contains(fingerprints, "SHA256:"+base64.RawStdEncoding.EncodeToString(digest[:]))
	}
	for line := range strings.Lines(string(keys)) {
		if !slices.ContainsFunc(strings.Fields(line), isRevoked) {
			kept = append(kept, line...)
		}
	}
	return kept
}

// copyKeys writes even an empty file in the rescue boot of a provisioned node. It tells package source that STATE
// has been read, so that a key which is not in it has been revoked.
func (s salvage) copyKeys() error {
	keys, err := s.adminKeys(nil)
	provisioned := exists(filepath.Join(s.from, "lib/corebox/machine-id")) && !firstboot.State(s.from).Pending()
	allAreRevoked := err == nil && s.hostname && provisioned
	if keys == nil && !allAreRevoked {
		return err
	}
	if err := s.importFile("ssh/authorized_keys.d/core", keys); err != nil {
		return err
	}
	list, hasWayIn := filepath.Join(s.from, revokedKeys), strings.TrimSpace(string(keys)) != ""
	if hasWayIn && exists(list) { // for certificates, and the keys of the config sources
		return etc.Copy(filepath.Join(s.to, revokedKeys), list)
	}
	return nil
}

// table returns the node's own account file, or else the image's. One that cannot be read is empty.
func (s salvage) table(root *os.Root, name string) account.Table {
	text, err := readSmall(root, changesDir+"/"+name)
	if isAbsent(err) {
		text, _ = os.ReadFile(filepath.Join(s.defaults, name))
	}
	return account.ParseTable(string(text))
}

// keyFiles lists, below STATE, the authorized keys of the members of wheel and sudo. Nobody
// else's keys may lead to root.
func keyFiles(users, groups account.Table) []string {
	const membersField, homeField = 3, 5
	var admins []string
	for _, name := range []string{"wheel", "sudo"} {
		if group := groups.Find(name); len(group) > membersField {
			admins = append(admins, strings.Split(group[membersField], ",")...)
		}
	}
	var files []string
	for _, user := range users {
		if len(user) <= homeField || !slices.Contains(admins, user[0]) {
			continue
		}
		files = append(files, path.Join(changesDir, "ssh/authorized_keys.d", user[0]))
		home := strings.TrimPrefix(path.Clean(user[homeField]), "/var")
		if strings.HasPrefix(home, "/home/") {
			files = append(files, path.Join(home[1:], ".ssh/authorized_keys"))
		}
	}
	return files
}

// readSmall reads a regular file of at most 1 MiB.
func readSmall(root *os.Root, name string) ([]byte, error) {
	f, err := root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > 1<<20 {
		return nil, fmt.Errorf("%s is not a regular file of at most 1 MiB", name)
	}
	return io.ReadAll(f)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func isAbsent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) }

// writeFile writes a file that everybody may read, and creates its directory first.
func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}
