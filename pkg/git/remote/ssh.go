package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

type sshSession struct {
	hangUp         func()
	stdin          io.Writer
	stdout, stderr io.Reader
}

func (r Repository) signer() (ssh.Signer, error) {
	signer, err := ssh.ParsePrivateKey([]byte(r.credentialText() + "\n"))
	if err != nil { // which may quote the secret
		return nil, fmt.Errorf("the secret %s has to be a private SSH key without a passphrase", r.Settings.Secret)
	}
	return signer, nil
}

func (r Repository) sshConfig(user string) (*ssh.ClientConfig, error) {
	signer, err := r.signer()
	if err != nil {
		return nil, err
	}
	config := &ssh.ClientConfig{User: user, Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}}
	var pinned []ssh.PublicKey
	for _, line := range r.Settings.HostKeys {
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
		if err != nil {
			return nil, fmt.Errorf("cannot read a host key: %w", err)
		}
		pinned = append(pinned, key)
		if key.Type() == ssh.KeyAlgoRSA { // a server with several keys has to show one that is pinned
			config.HostKeyAlgorithms = append(config.HostKeyAlgorithms, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		} else {
			config.HostKeyAlgorithms = append(config.HostKeyAlgorithms, key.Type())
		}
	}
	config.HostKeyCallback = func(_ string, _ net.Addr, shown ssh.PublicKey) error { return checkHostKey(pinned, shown) }
	return config, nil
}

func checkHostKey(pinned []ssh.PublicKey, shown ssh.PublicKey) error {
	if slices.ContainsFunc(pinned, func(key ssh.PublicKey) bool { return bytes.Equal(key.Marshal(), shown.Marshal()) }) {
		return nil
	}
	return fmt.Errorf("the server's host key %s is not one of --known-hosts", ssh.FingerprintSHA256(shown))
}

func (r Repository) openSSH(ctx context.Context, l gitsource.Location, protocol string) (session, error) {
	config, err := r.sshConfig(l.User)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", l.Address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	s := &sshSession{hangUp: func() {
		stop()
		_ = conn.Close() // nothing is left to send
	}}
	if err := s.start(conn, config, l, protocol); err != nil {
		s.hangUp()
		return nil, err
	}
	return s, nil
}

func (s *sshSession) start(conn net.Conn, config *ssh.ClientConfig, l gitsource.Location, protocol string) error {
	secured, channels, requests, err := ssh.NewClientConn(conn, l.Address, config)
	if err != nil {
		return err
	}
	command, err := ssh.NewClient(secured, channels, requests).NewSession()
	if err != nil {
		return err
	}
	if protocol != "" {
		_ = command.Setenv("GIT_PROTOCOL", protocol) // a server that refuses it speaks version 0
	}
	s.stdin, _ = command.StdinPipe() // these fail only after Start
	s.stderr, _ = command.StderrPipe()
	stdout, _ := command.StdoutPipe()
	s.stdout = io.LimitReader(stdout, maxResponse)
	return command.Start("git-upload-pack '" + strings.ReplaceAll(l.Path, "'", `'\''`) + "'")
}

// Read says why the output has ended, if the server has told.
func (s *sshSession) Read(p []byte) (int, error) {
	n, err := s.stdout.Read(p)
	if !errors.Is(err, io.EOF) || n > 0 {
		return n, err
	}
	message, _ := io.ReadAll(io.LimitReader(s.stderr, 4<<10)) // it is only a hint
	if len(message) == 0 {
		return 0, err
	}
	return 0, serverError(string(message))
}

func (s *sshSession) greeting() io.Reader { return s }

func (s *sshSession) ask(request string) (io.Reader, error) {
	_, err := io.WriteString(s.stdin, request)
	return s, err
}

func (s *sshSession) close() {
	_, _ = io.WriteString(s.stdin, flush) // or the server logs a broken connection; it may have ended already
	s.hangUp()
}
