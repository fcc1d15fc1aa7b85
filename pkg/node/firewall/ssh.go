package firewall

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

// This file keeps the owner's way in. The decisions are those of package lockout.

// checkReload judges the files by the running sshd, which checks its own next move.
func (h Host) checkReload(config rules.Config) error {
	root := h.Root
	before, err := survey.Running(root)
	if err != nil {
		return err
	}
	after := before
	after.Firewall = config
	if err := lockout.Check(before, after, survey.Logins(root, before.Network)); err != nil {
		return err
	}
	_ = survey.DropLastLogin(root, after) // a failed STATE must not keep the rules from loading
	return nil
}

// keepWayIn returns the rule that a load has to add to the files, if any, and the lockout that is the reason.
// It does not look at the network, which a boot or the same config is yet to set up.
func (h Host) keepWayIn(config rules.Config) ([]rules.Rule, error) {
	root := h.Root
	planned, last := lockout.Read(h.files()), survey.ReadRecord(root)
	planned.IsNew, planned.Firewall, planned.Ports = survey.IsFirstBoot(root), config, last.Ports
	planned.Ports = planned.Moved(planned.SSHD)
	nodes := []lockout.Node{planned}
	if len(last.Listening) > 0 { // sshd stays there if its files would lock the owner out
		staying, back := planned, planned
		staying.SSHD, staying.Ports = last.Listening, last.Ports
		back.SSHD = last.Listening // with the rules for the planned ports
		nodes = append(nodes, staying, back)
	}
	ports := slices.Concat(last.Ports.Last(), planned.Ports.Last())
	if len(config.Problems) > 0 {
		return []rules.Rule{sshRule(ports)}, nil
	}
	if err := checkAny(nodes, nil); err != nil {
		if last.MayStayClosed(root) {
			return nil, nil
		}
		return []rules.Rule{sshRule(ports)}, openedError("every address", err)
	}
	if last.IsOfThisBoot { // a config or a person has checked the change
		_ = survey.DropLastLogin(root, planned) // as in checkReload
		return nil, nil
	}
	if survey.IsFirstBoot(root) {
		_ = survey.DropLastLogin(root, lockout.Node{}) // likewise
	}
	logins := survey.LastLogin(root)
	if err := checkAny(nodes, logins); err != nil {
		from := logins[0].From
		return []rules.Rule{sshRule(ports, netip.PrefixFrom(from, from.BitLen()))}, openedError(from.String(), err)
	}
	return nil, nil
}

// checkAny passes if one of some nodes does. It compares each with the last of them, without a firewall, and so
// returns the first fault of a firewall.
func checkAny(nodes []lockout.Node, logins []lockout.Login) (first error) {
	open := nodes[len(nodes)-1]
	open.Firewall = rules.Config{}
	for _, n := range nodes {
		err := lockout.Check(open, n, logins)
		if err == nil {
			return nil
		}
		unfiltered := n
		unfiltered.Firewall = rules.Config{}
		if lockout.Check(open, unfiltered, logins) == nil { // otherwise the fault is sshd's, which reports it
			first = cmp.Or(first, err)
		}
	}
	return first
}

func openedError(whom string, cause error) error {
	return fmt.Errorf("SSH is open to %s, against the firewall's files: %w; then run 'sudo nodectl firewall reload'", whom, cause)
}

func sshRule(ports []uint16, from ...netip.Prefix) rules.Rule {
	const defaultPort = 22 // a rule without ports would open them all
	if len(ports) == 0 {
		ports = []uint16{defaultPort}
	}
	r := rules.Rule{Protocols: []rules.Protocol{rules.TCP}, Networks: from}
	for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
		r.Ports = append(r.Ports, rules.PortRange{First: port, Last: port})
	}
	return r
}

// CheckFirstBoot opens SSH to every address if the loaded rules admit nobody on the network as it has come up.
// No later boot does so: a VPN that is down must not open the node.
func (h Host) CheckFirstBoot() error {
	return h.locked(func() error {
		n, err := survey.Running(h.Root)
		if err != nil {
			return err
		}
		lockedOut := checkAny([]lockout.Node{n}, nil)
		if lockedOut == nil {
			return nil
		}
		list := append(withoutGroups(n.Firewall.Rules), sshRule(n.Moved(n.SSHD).Last()))
		if err := h.write(h.withGroups(h.withSSHD(list))); err != nil {
			return err
		}
		return h.setProblem(openedError("every address", lockedOut))
	})
}

// withSSHD replaces the rules that follow sshd with those for its present ports.
func (h Host) withSSHD(list []rules.Rule) []rules.Rule {
	list = slices.DeleteFunc(slices.Clone(list), lockout.IsFollowed)
	return append(list, lockout.Follow(list, survey.ReadRecord(h.Root).Ports)...)
}

// FollowSSHD opens and closes ports after sshd has moved. It does not read the firewall's files, in
// which an edit may be half done.
func (h Host) FollowSSHD() error {
	return h.follow(func(loaded []rules.Rule) []rules.Rule { return h.withSSHD(withoutGroups(loaded)) })
}
