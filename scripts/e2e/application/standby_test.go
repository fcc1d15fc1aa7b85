//go:build full

package application

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

// A standbys is three nodes with testdata/standby.bu.
type standbys struct {
	*lab.Lab
	config string
	client *http.Client
	holder *lab.Node
}

func TestStandby(t *testing.T) {
	s := &standbys{Lab: lab.New(t), client: &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}}
	s.config = s.Read("testdata/standby.bu")
	s.ServeDNS(nil)
	s.Host("ip", "address", "add", "fd77::1/64", "dev", "switch", "nodad")
	for i := range 3 {
		n := s.Add()
		s.Write(n.Dir+"/var/srv/name", n.Name)
		s.Host("cp", "/bin/busybox", n.Dir+"/var/srv")
		s.Write(n.Dir+"/etc/systemd/network/00-eth0.network.d/ipv6.conf", fmt.Sprintf("[Network]\nAddress=fd77::1%d/64\n", i+1))
	}
	s.Boot()
	s.FormCluster(3)
	for _, n := range s.Nodes {
		n.Run("mkdir -p image/bin; cp /var/srv/busybox image/bin/sh; tar -C image -c . | box import - busybox:test")
	}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"one node runs the units", s.deploy}, {"rollouts", s.rollOut}, {"drain", s.drain}, {"noded restarts", s.restartNoded},
		{"noded and boxd hang", s.hang}, {"partition", s.partition}, {"power cut", s.cutPower}, {"no quorum", s.loseQuorum},
		{"a unit fails", s.failUnit}, {"reboot", s.reboot}, {"update", s.update}, {"the lock is removed", s.removeLock},
	} {
		s.Step(step.name, step.run)
	}
}

func (s *standbys) set(config string) (string, error) {
	s.Write(s.Nodes[0].Dir+"/var/root/app.bu", config)
	return s.Nodes[0].Try("nodectl group set app -f app.bu --settle 2s --timeout 2m")
}

// settle waits for a holder other than the given nodes, and checks that no two nodes have ever overlapped.
func (s *standbys) settle(not ...*lab.Node) {
	s.T.Helper()
	s.holder = awaitHolder(s.Lab, "app", not...)
	for _, host := range []string{floating, "[fd77::100]"} {
		name, err := get(s.client, "http://"+host+":8080/name")
		if err != nil || name != s.holder.Name {
			s.T.Fatalf("%s is served by %q (%v), want %s", host, name, err, s.holder.Name)
		}
	}
	for _, workload := range []string{"plain", "boxed"} {
		before := len(s.beats(workload))
		s.Await("the new holder works", func() error {
			if beats := s.beats(workload); len(beats) < before+10 || beats[len(beats)-1].node != s.holder {
				return fmt.Errorf("%s does not beat on %s", workload, s.holder.Name)
			}
			return nil
		})
		s.checkNoOverlap(workload)
	}
}

type beat struct {
	node *lab.Node
	time float64
}

// beats returns those of all nodes, from the oldest.
func (s *standbys) beats(workload string) (all []beat) {
	for _, n := range s.Nodes {
		text, _ := os.ReadFile(n.Dir + "/var/srv/" + workload + ".beats") // missing if it never ran there
		for word := range strings.FieldsSeq(string(text)) {
			seconds, err := strconv.ParseFloat(word, 64)
			s.Check(err)
			all = append(all, beat{n, seconds})
		}
	}
	slices.SortFunc(all, func(a, b beat) int { return cmp.Compare(a.time, b.time) })
	return all
}

// checkNoOverlap fails if a node beats on within two seconds, with another node's beat between.
func (s *standbys) checkNoOverlap(workload string) {
	s.T.Helper()
	beats, last := s.beats(workload), map[*lab.Node]float64{}
	for i, b := range beats {
		if i > 0 && beats[i-1].node != b.node && b.time-last[b.node] < 2 {
			s.T.Fatalf("%s ran on %s and %s at once, at %.2f s", workload, beats[i-1].node.Name, b.node.Name, b.time)
		}
		last[b.node] = b.time
	}
}

// awaitCalm waits until all nodes are healthy, and two of them stand by.
func (s *standbys) awaitCalm() {
	s.T.Helper()
	s.Nodes[0].AwaitLines(3, "healthy +voter", "nodectl nodes | grep -v unhealthy")
	s.Nodes[0].AwaitLines(2, `standby +-`, "nodectl locks")
	s.settle()
}

func (s *standbys) withoutFailedRequests(work func()) {
	underLoad(s.Lab, "http://"+floating+":8080/name", []*http.Client{s.client}, work)
}

func (s *standbys) deploy() {
	_, err := s.set(s.config)
	s.Check(err)
	s.awaitCalm()
	s.Nodes[0].AwaitLines(1, "8080/tcp", "nodectl services web")
	s.holder.Await("", "test -e /var/srv/job.done")
	for _, n := range s.Nodes {
		if n != s.holder {
			n.Run("systemctl start plain boxed job.timer job; ! systemctl is-active plain boxed job.timer corebox-lock@app")
			n.Run("test ! -e /var/srv/job.done; box run -d --name stray --label io.corebox.lock=app -v /var/srv:/var/srv busybox:test /var/srv/busybox sleep 1000")
			n.Await("137", "box inspect -f '{{.State.ExitCode}}' stray")
			n.Run("box rm stray")
		}
	}
	if _, err := s.holder.Try("kvctl --endpoints 127.0.0.1:2379 del --prefix /corebox/cluster/locks/"); err == nil {
		s.T.Error("an application may delete a lock")
	}
}

const badAddress = `variant: fcos
version: 1.5.0
storage: {files: [{path: /etc/corebox/services.d/bad.lock, contents: {inline: "UNITS=bad.service\nADDRESS=%s"}}]}
systemd: {units: [{name: bad.service, contents: "[Service]\nExecStart=/usr/bin/sleep 600"}]}`

func (s *standbys) rollOut() {
	holder := s.holder
	const theirs = lab.Subnet + "101"
	s.Nodes[0].Run(`kvctl put /corebox/cluster/locks/other/elsewhere/boot '{"addresses": ["` + theirs + `"]}'`)
	defer s.Nodes[0].Run("kvctl del --prefix /corebox/cluster/locks/other/")
	for address, reason := range map[string]string{
		s.Nodes[2].Address: "that of the node", lab.Gateway: "that of a router", "192.0.2.1": "in no subnet", theirs: "that of the lock other",
	} {
		s.Write(s.Nodes[0].Dir+"/var/root/bad.bu", fmt.Sprintf(badAddress, address))
		output, err := s.Nodes[0].Try("nodectl group set bad -f bad.bu --timeout 10s")
		if err == nil || !strings.Contains(output, reason) {
			s.T.Errorf("the floating address %s was accepted: %s", address, output)
		}
	}
	output, err := s.set(strings.Replace(s.config, "busybox sh /var/srv/beat plain", "busybox false", 1))
	if err == nil || !strings.Contains(output, "plain.service") {
		s.T.Fatalf("a unit that fails on the holder was accepted: %s", output)
	}
	s.awaitCalm()
	s.config = strings.NewReplacer("REVISION=1", "REVISION=2", "          ADDRESS=", "          TTL=12s\n          ADDRESS=").Replace(s.config)
	_, err = s.set(s.config)
	s.Check(err)
	s.awaitCalm()
	if s.holder != holder {
		s.T.Errorf("the rollouts moved the lock from %s to %s", holder.Name, s.holder.Name)
	}
}

func (s *standbys) drain() {
	s.withoutFailedRequests(func() {
		var drained []*lab.Node
		for range 2 {
			old := s.holder
			drained = append(drained, old)
			old.Run("nodectl drain; nodectl locks | grep -v " + old.Name + " | grep active; ! systemctl is-active plain")
			s.settle(drained...)
		}
		s.holder.Run("nodectl drain; systemctl is-active plain") // it has no successor
		last := s.holder
		drained[0].Run("nodectl undrain")
		s.settle(last, drained[1])
	})
	for _, n := range s.Nodes {
		n.Run("nodectl undrain")
	}
	s.awaitCalm()
}

func (s *standbys) restartNoded() {
	const invocation = "systemctl show --value -p InvocationID plain"
	holder, before := s.holder, s.holder.Run(invocation)
	holder.Run("systemctl restart noded; systemctl kill --signal KILL corebox-lock@app")
	// The term that the first noded wrote has to run out.
	count := len(s.beats("plain"))
	s.Await("the TTL is over", func() error {
		beats := s.beats("plain")
		if beats[len(beats)-1].time < beats[count-1].time+15 {
			return fmt.Errorf("%d more beats", len(beats)-count)
		}
		return nil
	})
	s.awaitCalm()
	if s.holder != holder || holder.Run(invocation) != before {
		s.T.Error("the restart of noded and the guard has restarted the units")
	}
}

// replaceHolder has the holder's workloads ignore SIGTERM during a fault.
func (s *standbys) replaceHolder(fault, repair func(*lab.Node)) {
	old := s.holder
	s.Write(old.Dir+"/var/srv/stubborn", "")
	fault(old)
	s.settle(old)
	s.Check(os.Remove(old.Dir + "/var/srv/stubborn"))
	if old.Pid() != 0 {
		old.Run("! ip address | grep -e " + floating + " -e fd77::100")
	}
	successor := s.holder
	repair(old)
	s.awaitCalm()
	if s.holder != successor {
		s.T.Errorf("the lock went on from %s to %s", successor.Name, s.holder.Name)
	}
}

func (s *standbys) hang() {
	signal := func(name string) func(*lab.Node) {
		return func(n *lab.Node) { n.Run("systemctl kill --kill-whom main --signal " + name + " noded boxd") }
	}
	s.replaceHolder(signal("STOP"), signal("CONT"))
}

func (s *standbys) partition() { s.replaceHolder((*lab.Node).Partition, (*lab.Node).Heal) }

func (s *standbys) cutPower() { s.replaceHolder((*lab.Node).CutPower, (*lab.Node).PowerOn) }

func (s *standbys) loseQuorum() {
	for _, n := range s.Nodes {
		if n != s.holder {
			n.Partition()
		}
	}
	for _, n := range s.Nodes {
		n.Await("", "! systemctl is-active plain boxed job.timer corebox-lock@app")
	}
	s.holder.Await("cannot renew the lock", "nodectl problems || true")
	s.holder.Run("systemctl restart noded")
	s.holder.Await("without a quorum of the store, so its units wait", "nodectl problems || true")
	for _, n := range s.Nodes {
		n.Heal()
	}
	s.awaitCalm()
}

func (s *standbys) failUnit() {
	old := s.holder
	old.Run("systemctl kill --signal KILL plain")
	old.Await("lock app: plain.service failed", "nodectl nodes")
	s.settle(old)
	s.awaitCalm()
}

func (s *standbys) reboot() {
	old := s.holder
	s.withoutFailedRequests(func() {
		boot := old.Run("cat /proc/sys/kernel/random/boot_id")
		old.Run("systemctl reboot")
		old.Await("", "test -e /run/corebox/blessed; ! grep "+boot+" /proc/sys/kernel/random/boot_id")
		s.awaitCalm()
	})
	if s.holder == old {
		s.T.Errorf("%s has the lock again", old.Name)
	}
}

func (s *standbys) update() {
	s.withoutFailedRequests(func() {
		update(s.Lab, "2")
		s.awaitCalm()
	})
}

// removeLock turns the container into one that runs on every node, and back.
func (s *standbys) removeLock() {
	_, rest, _ := strings.Cut(s.config, "    - path: /var/srv/beat")
	rest, _, _ = strings.Cut(rest, "systemd:\n")
	everywhere := "variant: fcos\nversion: 1.5.0\nstorage:\n  files:\n    - path: /var/srv/beat" + strings.Replace(rest, "beat boxed", "beat everywhere", 1) +
		"          [Install]\n          WantedBy=multi-user.target\n"
	_, err := s.set(everywhere)
	s.Check(err)
	s.Nodes[0].AwaitLines(0, "app", "nodectl locks")
	for _, n := range s.Nodes {
		n.Await("", "systemctl is-active boxed; ! systemctl is-active plain corebox-lock@app")
		n.Run("! ip address | grep " + floating)
	}
	_, err = s.set(s.config)
	s.Check(err)
	s.awaitCalm()
}
