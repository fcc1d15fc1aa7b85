package sshd

import (
	"bufio"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"
)

// A scenario is a line of testdata/openssh.cases.
type scenario map[string]string

func (s scenario) has(part string) bool {
	_, ok := s[part]
	return ok
}

// TestSameAsOpenSSH holds that we never grant what OpenSSH refuses, and that we grant the
// same unless a scenario says that we are stricter.
func TestSameAsOpenSSH(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	p.try(err)
	key, err := ssh.NewSignerFromKey(private)
	p.try(err)
	cases, err := os.ReadFile("testdata/openssh.cases")
	p.try(err)
	_, port, _ := strings.Cut(p.target, ":")
	for line := range strings.Lines(string(cases)) {
		if line[0] == '#' {
			continue
		}
		s := scenario{}
		for part := range strings.SplitSeq(strings.TrimSpace(line), " | ") {
			name, value, _ := strings.Cut(part, " ")
			s[name] = strings.NewReplacer("; ", "\n", "PORT", port).Replace(value)
		}
		signers := p.withOtherKeys(s, p.prepare(s, key))
		ours, ourLog := p.grants(p.ours(), s, signers)
		theirs, theirLog := p.grants(p.theirs(), s, signers)
		stricter := s.has("stricter")
		more := slices.ContainsFunc(ours, func(right string) bool { return !slices.Contains(theirs, right) })
		if more || !stricter && len(ours) != len(theirs) {
			t.Errorf("%scorebox grants %v\n%s\nOpenSSH grants %v\n%s", line, ours, ourLog, theirs, theirLog)
		}
		if want := s["grants"]; want != "" && want != strings.Join(theirs, " ") {
			t.Errorf("%sOpenSSH grants %v, want %s\n%s", line, theirs, want, theirLog)
		}
	}
}

// prepare writes the files of a scenario, and returns what the client signs with.
func (p *pair) prepare(s scenario, key ssh.Signer) ssh.Signer {
	client, err := ssh.NewSignerWithAlgorithms(key.(ssh.AlgorithmSigner), []string{cmp.Or(s["algorithm"], ssh.KeyAlgoRSASHA256)})
	p.try(err)
	uid, public := p.uid, string(ssh.MarshalAuthorizedKey(key.PublicKey()))
	if _, ok := s["root"]; ok {
		uid = 0
	}
	p.try(os.Chown(p.home, uid, p.gid))
	p.write("etc/passwd", fmt.Sprintf("sshd:x:64126:64126::/run/sshd:/bin/false\ntester:x:%d:%d::%s:%s\n", uid, p.gid, p.home, cmp.Or(s["shell"], "/bin/sh")))
	p.write("etc/ssh/sshd_config", "Include sshd_config.d/*.conf\n"+s["config"]+"\n")
	p.write("etc/ssh/sshd_config.d/a.conf", s["dropin"]+"\n")
	p.write("home/.ssh/authorized_keys", s["key"]+" "+public)
	p.write("etc/ssh/user_ca.pub", s["key"]+" "+public)
	p.write("home/.ssh/principals", s["principals"]+"\n")
	mode := os.FileMode(0o755)
	if s.has("loose") {
		mode = 0o777
	}
	p.try(os.Chmod(p.home+"/.ssh", mode))
	principals, certified := s["cert"]
	if !certified {
		return client
	}
	certificate := &ssh.Certificate{Key: key.PublicKey(), CertType: ssh.UserCert, ValidPrincipals: strings.Fields(principals), ValidBefore: ssh.CertTimeInfinity}
	if name, value, ok := strings.Cut(s["critical"], "="); ok {
		certificate.CriticalOptions = map[string]string{name: value}
	}
	// SignCert would refuse some of these. The signature covers all but its own length field.
	certificate.SignatureKey = key.PublicKey()
	unsigned := certificate.Marshal()
	certificate.Signature, err = key.(ssh.AlgorithmSigner).SignWithAlgorithm(rand.Reader, unsigned[:len(unsigned)-4], cmp.Or(s["ca"], ssh.KeyAlgoRSASHA256))
	p.try(err)
	signer, err := ssh.NewCertSigner(certificate, client)
	p.try(err)
	return signer
}

// withOtherKeys puts a scenario's wrong keys before the client's key, and a second right one behind it.
func (p *pair) withOtherKeys(s scenario, key ssh.Signer) (signers []ssh.Signer) {
	generate := func() ssh.Signer {
		_, private, err := ed25519.GenerateKey(nil)
		p.try(err)
		signer, err := ssh.NewSignerFromKey(private)
		p.try(err)
		return signer
	}
	wrong, _ := strconv.Atoi(s["wrong"]) // 0 if absent
	for range wrong {
		signers = append(signers, generate())
	}
	signers = append(signers, key)
	if s.has("second") {
		second := generate()
		p.append("home/.ssh/authorized_keys", s["second"]+" "+string(ssh.MarshalAuthorizedKey(second.PublicKey())))
		signers = append(signers, second)
	}
	return signers
}

// The daemon listens where sshd_config says, and keeps the settings that it started with.
func TestConfiguredDaemon(t *testing.T) {
	n := startNode(t)
	// The first daemon holds this port on 127.0.0.1, so no wildcard listener has it.
	n.write("etc/ssh/sshd_config.d/a.conf", "Port "+n.port+"\nListenAddress 127.0.0.2\nListenAddress 127.0.0.3\nForceCommand echo forced\nBanner /x\n")
	args := []string{"sshd", "--root=" + n.dir, "--host-keys=" + n.dir + "/hostkeys"}
	daemon := &exec.Cmd{Path: "/proc/self/exe", Args: args}
	output, err := daemon.StderrPipe()
	n.try(err)
	n.try(daemon.Start())
	defer func() { n.try(errors.Join(daemon.Process.Signal(syscall.SIGTERM), daemon.Wait())) }()
	log := ""
	for lines := bufio.NewScanner(output); !strings.Contains(log, "listening") && lines.Scan(); {
		log += lines.Text()
	}
	if !strings.Contains(log, "a.conf:5: Banner") {
		t.Errorf("Banner is not reported: %s", log)
	}
	n.write("etc/ssh/sshd_config", "Port half-edited\n")
	for _, host := range []string{"127.0.0.2", "127.0.0.3"} {
		out, err := n.ssh([]string{"-o", "HostName=" + host, "-o", "HostKeyAlias=[127.0.0.1]:" + n.port}, "true").Output()
		n.try(err)
		expect(t, host, string(out), "forced")
	}
	out, err := (&exec.Cmd{Path: "/proc/self/exe", Args: append(args, "-t")}).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "sshd_config:1: Port") {
		t.Errorf("sshd -t: %v, %s", err, out)
	}
}
