package join

import (
	"crypto/ecdsa"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// key returns the node's identity, which it makes the first time.
func (h Host) key() (*ecdsa.PrivateKey, error) { return h.keyIn(local.KeyFile) }

func (h Host) keyIn(file string) (*ecdsa.PrivateKey, error) {
	if h.exists(file) {
		key, err := pki.ParseKey(h.read(file))
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", file, err)
		}
		return key, nil
	}
	key, err := pki.NewKey()
	if err != nil {
		return nil, err
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		return nil, err
	}
	return key, h.write(file, text, 0o600)
}

// idOf returns the ID of the key in a file, or "".
func (h Host) idOf(file string) string {
	key, err := pki.ParseKey(h.read(file))
	if err != nil {
		return ""
	}
	id, _ := pki.KeyID(&key.PublicKey) // it was just decoded
	return id
}

var errBehind = errors.New("the replica that responded is behind this node")

// behind reports whether a grant would take a node back to an earlier state.
func behind(s local.State, g authority.Grant, now time.Time) bool {
	if trust.Forgets(g.Trust, s.Trust, now) {
		return true
	}
	demoted := s.Node.Replica && !g.Node.Replica
	outdated := demoted || g.Node.Moves < s.Node.Moves
	return outdated && !g.Current
}

// accept stores a grant, unless it is behind.
func (h Host) accept(s local.State, g authority.Grant) (local.State, error) {
	if behind(s, g, time.Now()) {
		return s, errBehind
	}
	return h.install(s, g)
}

func (h Host) install(s local.State, g authority.Grant) (local.State, error) {
	if err := h.settleKey(g); err != nil {
		return s, err
	}
	if err := h.writeGranted(g); err != nil {
		return s, err
	}
	s.Node, s.Settings, s.Trust = g.Node, g.Settings, g.Trust
	return s, h.save(s)
}

// settleKey switches to the next key if the cluster has taken it, and discards it if that has not.
func (h Host) settleKey(g authority.Grant) error {
	if g.Node.ID == h.idOf(local.NextKeyFile) {
		if err := h.write(local.KeyFile, h.read(local.NextKeyFile), 0o600); err != nil {
			return err
		}
		return h.remove(local.NextKeyFile)
	}
	if g.Node.ID != h.idOf(local.KeyFile) {
		return errBehind
	}
	if g.Current {
		return h.remove(local.NextKeyFile)
	}
	return nil
}

func (h Host) writeGranted(g authority.Grant) error {
	if g.Node.Replica {
		return h.write(local.SignerFile, g.CA, 0o600)
	}
	key := h.read(local.KeyFile)
	if err := h.write(local.NodeFile, key+g.NodeCert, 0o600); err != nil {
		return err
	}
	return h.write(local.ApplicationFile, key+g.ApplicationCert, 0o600)
}

// Testimony returns what this node knows about CAs and revocations.
func (h Host) Testimony() (authority.Testimony, error) {
	s, err := h.Root.State()
	if err != nil {
		return authority.Testimony{}, err
	}
	ca, err := pki.ParseCA(h.read(local.SignerFile))
	// The file is written before the state, and a watcher has none.
	if err != nil || trust.Name(ca.Cert) != trust.Signer(s.Trust) {
		ca = nil
	}
	return authority.Testimony{Trust: s.Trust, CA: ca}, nil
}

func (h Host) save(s local.State) error {
	defer h.Log.Debug("saved the state")
	return h.Root.Save(s)
}

// due reports whether the certificate in a file is missing, past half of its life, dated in the
// future, signed by an earlier CA, or for another address.
func (h Host) due(s local.State, file string) bool {
	certs, cas := pki.Certificates(h.read(file)), pki.Certificates(s.Trust.CAs)
	if len(certs) == 0 || len(cas) == 0 {
		return true
	}
	cert := certs[0]
	aged := time.Until(cert.NotAfter) < s.CertLifetime/2
	early := time.Now().Before(cert.NotBefore)
	otherCA := cert.Issuer.CommonName != trust.Name(cas[0])
	otherKey := cert.Subject.SerialNumber != s.Node.ID
	otherAddress := len(cert.IPAddresses) > 0 && !cert.IPAddresses[0].Equal(s.Node.Address.AsSlice())
	return aged || early || otherCA || otherKey || otherAddress
}

// Due reports whether the node needs a new grant for its certificates.
func (h Host) Due(s local.State) bool {
	if h.due(s, local.NodeFile) {
		return true
	}
	return !s.Node.Replica && h.due(s, local.ApplicationFile)
}

// issue renews a replica's certificates. It needs no store, so a cluster that was off past
// their expiry comes back.
func (h Host) issue(s local.State) error {
	for _, c := range []struct {
		file  string
		role  layout.Role
		group string // that may read it
	}{
		{local.ReplicaFile, layout.Replica, "kvd"},
		{local.OperatorFile, layout.Operator, ""},
		{local.EngineFile, layout.Engine, "docker"},
		{local.KubernetesFile, layout.Kubernetes, ""},
		{local.NodeFile, layout.Node, ""},
	} {
		if h.due(s, c.file) {
			ca, err := pki.ParseCA(h.read(local.SignerFile))
			if err != nil {
				return err
			}
			pair, err := ca.IssuePair(authority.Subject(s.Node, c.role), time.Now(), s.CertLifetime)
			if err != nil {
				return err
			}
			if err := h.write(c.file, pair, 0o600); err != nil {
				return err
			}
		}
		if err := h.share(c.file, c.group); err != nil {
			return err
		}
	}
	return h.write(local.KubernetesCAFile, s.Trust.CAs, 0o644)
}

// share lets a group read a file, if the node has that group.
func (h Host) share(file, group string) error {
	path := h.Root.Path(file)
	if info, err := os.Stat(path); err != nil || group == "" || info.Mode().Perm() == 0o640 {
		return err
	}
	for line := range strings.Lines(h.read("/etc/group")) {
		if fields := strings.Split(line, ":"); len(fields) > 2 && fields[0] == group {
			gid, err := strconv.Atoi(fields[2])
			if err == nil {
				err = os.Chown(path, -1, gid)
			}
			if err != nil {
				return err
			}
			return os.Chmod(path, 0o640)
		}
	}
	return nil
}

func (h Host) writeTrust(s local.State) error {
	policy, err := json.MarshalIndent(authority.Policy(slices.Sorted(maps.Keys(s.Trust.Revoked))), "", "  ")
	if err != nil {
		return err
	}
	if err := h.write(local.PolicyFile, string(policy)+"\n", 0o644); err != nil {
		return err
	}
	return h.write(local.CAFile, s.Trust.CAs, 0o644)
}
