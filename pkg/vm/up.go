package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// Start creates the nodes that are missing and powers on those that are off. config is a
// checked, self-contained first-boot config; nil keeps the last one. Await completes the job.
func (s *Set) Start(ctx context.Context, settings Settings, config []byte) (err error) {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	lock, err := s.lock()
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if err := s.claim(); err != nil {
		return err
	}
	nodes, err := s.Nodes()
	if err != nil {
		return err
	}
	last, err := s.Settings()
	if err != nil {
		return err
	}
	if len(nodes) < settings.Nodes && settings.Image == "" {
		settings.Image, err = s.defaultImage(ctx)
		if err != nil {
			return err
		}
	}
	if err := admit(&settings, last, nodes); err != nil {
		return err
	}
	existed := len(nodes)
	defer func() {
		if err == nil {
			return
		}
		// The next plain `up` must not repeat options that have never worked.
		if !slices.ContainsFunc(nodes, (*Node).running) {
			settings.Boot = last.Boot
		}
		if len(nodes) == existed {
			settings.Nodes, settings.Image, settings.DiskSize, settings.Secure = last.Nodes, last.Image, last.DiskSize, last.Secure
		}
		err = errors.Join(err, writeJSON(s.path(settingsFile), settings))
	}()
	if config, err = s.remember(ctx, settings, config); err != nil {
		return err
	}
	for number := 1; number <= settings.Nodes; number++ {
		if !slices.ContainsFunc(nodes, func(n *Node) bool { return n.number == number }) {
			n := s.node(number)
			if err := n.create(ctx, settings, config); err != nil {
				return err
			}
			s.sayf("%s: created from %s", n.Name, settings.Image)
			nodes = slices.Insert(nodes, number-1, n)
		}
	}
	return errors.Join(s.powerOn(ctx, nodes, settings.Boot), s.writeSSHConfig(nodes))
}

// admit refuses settings that cannot take effect, before anything changes.
func admit(settings *Settings, last Settings, nodes []*Node) (err error) {
	for _, n := range nodes {
		if n.damage != nil {
			return fmt.Errorf("%w; 'corebox vm destroy %s' deletes the node", n.damage, n.Name)
		}
		if n.record.Joined && settings.NoCluster {
			return fmt.Errorf("cannot use --no-cluster: %s has joined already; 'corebox vm destroy' starts over", n.Name)
		}
		if n.number > settings.Nodes {
			return fmt.Errorf("cannot shrink to %d nodes: %s exists; 'corebox vm destroy %[2]s' deletes it", settings.Nodes, n.Name)
		}
		if n.running() && !n.record.Boot.equal(settings.Boot) {
			return fmt.Errorf("cannot change the options of %s while it runs: stop it with 'corebox vm down'", n.Name)
		}
	}
	if err := admitSecure(*settings, nodes); err != nil {
		return err
	}
	if len(nodes) == settings.Nodes && settings.DiskSize != last.DiskSize {
		return errors.New("cannot change the disk size of existing nodes; 'corebox vm destroy' starts over")
	}
	if _, err := stamp(settings.Image); err != nil && (len(nodes) < settings.Nodes || settings.Image != last.Image && settings.Image != "") {
		return fmt.Errorf("cannot read the image: %w", err)
	}
	for _, need := range [][2]string{{"qemu-img", "qemu-utils"}, {"ssh", "openssh-client"}, {"ssh-keygen", "openssh-client"}} {
		if _, err := exec.LookPath(need[0]); err != nil {
			return fmt.Errorf("cannot find %s: install the package %s", need[0], need[1])
		}
	}
	return nil
}

// remember stores the settings and the config, makes the SSH key, and returns the config in effect.
func (s *Set) remember(ctx context.Context, settings Settings, config []byte) ([]byte, error) {
	if err := writeJSON(s.path(settingsFile), settings); err != nil {
		return nil, err
	}
	if _, err := os.Stat(s.path(keyFile + ".pub")); err != nil {
		_ = os.Remove(s.path(keyFile)) // half a pair
		if err := run(ctx, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "corebox vm", "-f", s.path(keyFile)); err != nil {
			return nil, err
		}
	}
	if config == nil {
		return s.config()
	}
	return config, atomicfile.Write(s.path(configFile), config, 0o600)
}

func (s *Set) config() ([]byte, error) {
	config, err := os.ReadFile(s.path(configFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return config, err
}

func (s *Set) powerOn(ctx context.Context, nodes []*Node, boot Boot) error {
	best := map[qemu.System]string{}
	for _, n := range nodes {
		if n.running() {
			continue
		}
		if err := n.checkHost(boot); err != nil {
			return err
		}
		accel := cmp.Or(best[n.system()], boot.Accel)
		if accel == "auto" {
			accel = n.bestAccel(ctx)
			best[n.system()] = accel
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := n.start(ctx, boot, accel); err != nil {
			return err
		}
		if accel == "kvm" {
			s.sayf("%s: booting with KVM", n.Name)
		} else {
			s.sayf("%s: booting under emulation, without KVM; this takes a minute or more", n.Name)
		}
	}
	return nil
}

// writeSSHConfig leaves out nodes that are off, whose ports may now be those of another.
func (s *Set) writeSSHConfig(nodes []*Node) error {
	var sections []string
	for _, n := range nodes {
		names := n.Name
		if n.number == 1 {
			names += " corebox"
		}
		if n.running() {
			sections = append(sections, qemu.SSHHost(names, s.path(keyFile), n.record.Ports[22]))
		}
	}
	return atomicfile.Write(s.SSHConfig(), []byte(strings.Join(sections, "\n")), 0o600)
}
