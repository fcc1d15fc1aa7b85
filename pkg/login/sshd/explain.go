package sshd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sirupsen/logrus"
	"golang.org/x/crypto/ssh"
)

// maxShown bounds a text of the client's in the log.
const maxShown = 1024

func clipped(text string) string { return text[:min(len(text), maxShown)] }

// keyFields identifies a key in the log as `ssh-keygen -l` and -L do, and as RevokedKeys takes it.
func keyFields(key ssh.PublicKey) logrus.Fields {
	fields := logrus.Fields{"key": ssh.FingerprintSHA256(plainKey(key))}
	if certificate, ok := key.(*ssh.Certificate); ok {
		fields["id"] = clipped(certificate.KeyId)
		fields["serial"] = certificate.Serial
		fields["ca"] = ssh.FingerprintSHA256(certificate.SignatureKey)
	}
	return fields
}

// explain logs why a connection ended before a login. Port scans and health checks, which say
// nothing, show only at the debug level.
func (d *doorman) explain(err error) {
	if failed, ok := errors.AsType[*ssh.AlgorithmNegotiationError](err); ok {
		d.log.WithFields(logrus.Fields{
			"client": clipped(strings.Join(failed.RequestedAlgorithms, ",")),
			"server": strings.Join(failed.SupportedAlgorithms, ","),
		}).Warn("cannot negotiate: no common algorithm for " + failed.What)
		return
	}
	if d.requests == 0 && d.tried == 0 {
		d.log.WithError(err).Debug("the connection ended before a login")
		return
	}
	log := d.log.WithField("user", clipped(d.user)).WithField("keys", d.tried)
	if d.offered != nil {
		log = log.WithFields(keyFields(d.offered))
	}
	_, gaveUp := errors.AsType[*ssh.ServerAuthError](err)
	if gaveUp || errors.Is(err, io.EOF) {
		err = errors.New("the client gave up; only keys and certificates are accepted")
	}
	log.WithField(logrus.ErrorKey, clipped(fmt.Sprint(cmp.Or(d.refusal, err)))).Warn("refused a login")
}
