package sshd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// Configure reads sshd_config below Root, and returns the problems with which sshd can still
// start. In the process of a connection it takes what the daemon read.
func (s *Server) Configure() (warnings []error, err error) {
	if os.Getenv(handoverVariable) != "" {
		h, err := receiveHandover()
		s.config, s.hostKeys = h.Config, h.HostKeys
		s.applyLogLevel(s.config.Global())
		return nil, err
	}
	return s.load().Split(sshconfig.Fatal)
}

func (s *Server) load() (problems sshconfig.Problems) {
	s.config, problems = s.read(s.files())
	_, keyProblems := s.config.Global().HostKeys(s.files())
	return slices.Concat(problems, keyProblems, s.config.CheckFiles(s.files()))
}

func (s *Server) read(files fs.FS) (sshconfig.Config, sshconfig.Problems) {
	source := sshconfig.Source{Root: files, Options: s.Options}
	if s.File == "" || filepath.Clean(s.File) == filepath.Join(s.Root, "etc/ssh/sshd_config") {
		return sshconfig.Load(source)
	}
	text, err := readNamedFile(s.File)
	if err != nil {
		return nil, sshconfig.Problems{{Severity: sshconfig.Fatal, Text: err.Error()}}
	}
	source.File, source.Text = s.File, text
	return sshconfig.Load(source)
}

// readNamedFile also reads a pipe, such as /dev/stdin.
func readNamedFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if len(text) > maxKeyFile {
		return "", fmt.Errorf("%s is larger than 1 MiB", path)
	}
	return string(text), err
}

func (s *Server) applyLogLevel(settings sshconfig.Settings) {
	level := logrus.DebugLevel
	switch strings.ToLower(settings.Value("loglevel")) {
	case "quiet", "fatal":
		level = logrus.FatalLevel
	case "error":
		level = logrus.ErrorLevel
	case "info", "verbose":
		level = logrus.InfoLevel
	}
	s.Log.SetLevel(level)
}

func (s *Server) endpoints(address string) []sshconfig.Endpoint {
	if s.service.refusal != nil {
		return s.service.listening
	}
	if address != "" {
		return []sshconfig.Endpoint{{Network: "tcp", Address: address}}
	}
	return s.config.Global().Endpoints()
}

func listen(e sshconfig.Endpoint, mayBeUnassigned bool) (net.Listener, error) {
	var config net.ListenConfig
	if mayBeUnassigned {
		config.Control = freeBind
	}
	return config.Listen(context.Background(), e.Network, e.Address)
}

func freeBind(_, _ string, socket syscall.RawConn) error {
	var failure error
	err := socket.Control(func(fd uintptr) { failure = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	return errors.Join(err, failure)
}
