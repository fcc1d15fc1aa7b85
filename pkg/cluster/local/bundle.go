package local

import (
	"archive/tar"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Bundle is the content of a credentials directory. The first three are PEM.
type Bundle struct {
	CAs, Cert, Key string
	Endpoints      []string
}

// files returns names and contents. The names of the PEM files are those that docker expects.
func (b Bundle) files() [][2]string {
	engine := strings.TrimSuffix(strings.TrimPrefix(b.Endpoints[0], "https://"), strconv.Itoa(layout.ClientPort)) + strconv.Itoa(layout.EnginePort)
	env := fmt.Sprintf(`# In this directory: . ./env
export NODECTL_CREDENTIALS="$PWD"
export ETCDCTL_ENDPOINTS='%s'
export ETCDCTL_CACERT="$PWD/ca.pem" ETCDCTL_CERT="$PWD/cert.pem" ETCDCTL_KEY="$PWD/key.pem"
export DOCKER_HOST='tcp://%s' DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH="$PWD"
# curl --cacert ca.pem --cert cert.pem --key key.pem %s/v2/keys/
`, strings.Join(b.Endpoints, ","), engine, b.Endpoints[0])
	return [][2]string{{"ca.pem", b.CAs}, {"cert.pem", b.Cert}, {"key.pem", b.Key}, {"endpoints", strings.Join(b.Endpoints, "\n") + "\n"}, {"env", env}}
}

// WriteDir writes the files for their owner only, who under sudo is the calling user. It replaces
// earlier credentials of the same name, and no other files.
func (b Bundle) WriteDir(dir string) error {
	_, missing := os.Stat(dir)
	if _, err := os.Stat(filepath.Join(dir, "endpoints")); err != nil {
		for _, f := range b.files() {
			if _, err := os.Lstat(filepath.Join(dir, f[0])); err == nil {
				return fmt.Errorf("cannot write credentials to %s: it has another %s", dir, f[0])
			}
		}
	}
	earlier, _ := os.ReadFile(filepath.Join(dir, "cert.pem"))
	if theirs, ours := pki.Certificates(string(earlier)), pki.Certificates(b.Cert); len(theirs) > 0 && len(ours) > 0 && theirs[0].Subject.CommonName != ours[0].Subject.CommonName {
		return fmt.Errorf("cannot write credentials to %s: it has those of %s", dir, theirs[0].Subject.CommonName)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	var made []string
	if missing != nil {
		made = []string{dir}
	}
	for _, f := range b.files() {
		path := filepath.Join(dir, f[0])
		if _, err := os.Lstat(path); err != nil {
			made = append(made, path)
		}
		if err := atomicfile.Write(path, []byte(f[1]), 0o600); err != nil {
			return err
		}
	}
	uid, uidErr := strconv.Atoi(os.Getenv("SUDO_UID"))
	gid, gidErr := strconv.Atoi(os.Getenv("SUDO_GID"))
	var err error
	if uidErr == nil && gidErr == nil && os.Geteuid() == 0 {
		for _, path := range made {
			err = errors.Join(err, os.Lchown(path, uid, gid))
		}
	}
	return err
}

// WriteTar writes the files as an archive of the directory dir.
func (b Bundle) WriteTar(w io.Writer, dir string) error {
	archive := tar.NewWriter(w)
	if err := archive.WriteHeader(&tar.Header{Name: dir + "/", Typeflag: tar.TypeDir, Mode: 0o700, ModTime: time.Unix(0, 0)}); err != nil {
		return err
	}
	for _, f := range b.files() {
		name, content := f[0], f[1]
		if err := archive.WriteHeader(&tar.Header{Name: dir + "/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: time.Unix(0, 0)}); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, content); err != nil {
			return err
		}
	}
	return archive.Close()
}

// Diagnose says why a call with a certificate timed out. gRPC keeps TLS errors to itself.
func (a Access) Diagnose(ctx context.Context) error {
	pair, err := a.Certificate()
	if err != nil {
		return err
	}
	if now := time.Now(); now.After(pair.Leaf.NotAfter) || now.Before(pair.Leaf.NotBefore) {
		return fmt.Errorf("%s is valid from %s to %s, and the clock says %s", a.Cert,
			pair.Leaf.NotBefore.Format(time.RFC3339), pair.Leaf.NotAfter.Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	var failures []string
	for _, endpoint := range a.Endpoints {
		err = a.probe(ctx, endpoint)
		if err == nil {
			return errors.New("the store has no quorum, or did not respond in time; start the voters that are down; if one is gone for good, run 'nodectl replace --lost OLD NEW', and if several are, see 'nodectl recover --help' on a surviving replica")
		}
		failures = append(failures, fmt.Sprintf("%s: %v", endpoint, err))
	}
	return fmt.Errorf("cannot connect to the store: %s", strings.Join(failures, "; "))
}

func (a Access) probe(ctx context.Context, endpoint string) error {
	u, err := url.Parse(endpoint)
	if err != nil {
		return err
	}
	const limit = 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	plain, err := a.Transport(nil, limit).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return err
	}
	conn := tls.Client(plain, a.TLS())
	defer func() { _ = conn.Close() }() // nothing was written
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	// In TLS 1.3, the server's verdict on the client comes after the handshake.
	err = conn.SetDeadline(time.Now().Add(time.Second))
	if _, failed := conn.Read(make([]byte, 1)); !errors.Is(failed, os.ErrDeadlineExceeded) {
		err = failed
	}
	return err
}
