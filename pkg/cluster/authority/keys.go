package authority

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A holder has proved that it has a key, and perhaps a second one that is to replace it.
type holder struct {
	id, nextID string
	key, next  *ecdsa.PublicKey
}

// Offer returns a key for Request.Next, on the TLS connection that binding identifies.
func Offer(key *ecdsa.PrivateKey, binding []byte) (*NextKey, error) {
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		return nil, err
	}
	signature, err := pki.NextKeyPurpose.Sign(key, binding)
	return &NextKey{Public: public, Signature: signature}, err
}

func identify(key *ecdsa.PublicKey, next *NextKey, binding []byte) (holder, error) {
	id, err := pki.KeyID(key)
	if err != nil || next == nil {
		return holder{id: id, key: key}, err
	}
	parsed, _ := x509.ParsePKIXPublicKey(next.Public) // nil is no ECDSA key either
	nextKey, ok := parsed.(*ecdsa.PublicKey)
	if !ok || nextKey.Equal(key) || !pki.NextKeyPurpose.Verify(nextKey, binding, next.Signature) {
		return holder{}, errors.New("the node's next key is invalid")
	}
	nextID, err := pki.KeyID(nextKey)
	return holder{id: id, nextID: nextID, key: key, next: nextKey}, err
}

// has counts the next key, since the node may have missed the response that accepted it.
func (h holder) has(id string) bool {
	if id == "" {
		return false
	}
	return id == h.id || id == h.nextID
}

func (h holder) keyOf(id string) *ecdsa.PublicKey {
	if id == h.nextID {
		return h.next
	}
	return h.key
}

// certificate returns the request's, if a trusted CA has issued it to this key's node and it is
// valid now. Otherwise it returns nil.
func (e *enrollment) certificate() *x509.Certificate {
	chain := pki.Certificates(e.request.Certificate)
	if len(chain) == 0 {
		return nil
	}
	cert := chain[0]
	_, err := cert.Verify(x509.VerifyOptions{
		Roots: pki.Pool(pki.Certificates(e.s.trust.CAs)), Intermediates: pki.Pool(chain[1:]), CurrentTime: e.Now(),
	})
	named := len(cert.DNSNames) > 0 && cert.DNSNames[0] == e.request.Name
	itsOwn := named && cert.Subject.SerialNumber == e.holder.id
	if err != nil || !itsOwn || !pki.HasRole(cert, layout.Node, layout.Replica) {
		return nil
	}
	return cert
}

// checkKey refuses a key that may have leaked, and takes the node's next one if that is due.
func (e *enrollment) checkKey(context.Context) error {
	lockedOut := e.node.KeySerial < e.s.trust.Lockout
	if lockedOut {
		if err := e.unlock(); err != nil {
			return err
		}
	}
	due := e.node.KeySerial < e.s.trust.Rekey
	if due && e.holder.next != nil {
		e.replaceKey(e.holder.nextID)
	}
	return nil
}

// unlock lets in a node that was down while the others replaced their keys. It looks exactly like
// a copy of its disk, so an operator has to vouch for it with a token.
func (e *enrollment) unlock() error {
	switch {
	case e.certificate() != nil:
		// The lockout ended every earlier certificate, so only the record is out of date.
		e.node.KeySerial = e.s.trust.Lockout
		return nil
	case e.ticket == nil || e.holder.next == nil:
		return refuse(Denied, "node %s missed 'ca rotate --retire', and may be a copy of a leaked disk: "+
			"if it is not, run 'sudo nodectl join TOKEN' on it, with a new token", e.node.Name)
	case e.ticket.WatchOnly && e.node.Replica:
		return refuse(Denied, "node %s has a replica, and the token is for watchers", e.node.Name)
	}
	if e.ticket.WatchOnly {
		e.node.WatchOnly = true
		delete(e.s.settings.Reserved, e.node.Name)
		e.settingsChanged = true
	}
	return e.spend()
}

func (e *enrollment) replaceKey(id string) {
	former := slices.Clone(e.node.FormerIDs)
	if e.node.KeySerial <= e.s.trust.Lockout {
		former = nil // the CAs of their certificates have been retired since
	}
	if id != e.node.ID {
		former = append(former, e.node.ID)
	}
	e.node.ID, e.node.FormerIDs, e.node.KeySerial = id, former, e.s.trust.Serial
}
