//go:build !client

package escrow

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Deposit leaves a sealed.Deposit, in JSON, with the first replica that responds. config has the
// node's certificate, and replicas are the https URLs of join ports.
func Deposit(ctx context.Context, config *tls.Config, replicas []string, deposit []byte) error {
	_, err := ask(ctx, config, replicas, depositPath, deposit)
	return err
}

// Contact returns where a member can appeal when it is locked. A node that is alone or was
// expelled gets the zero value.
func Contact(root local.Root) (sealed.Cluster, error) {
	state, err := root.State()
	if errors.Is(err, local.ErrAlone) || state.Expelled != "" {
		return sealed.Cluster{}, nil
	}
	if err != nil {
		return sealed.Cluster{}, err
	}
	c := sealed.Cluster{Node: state.Node.Name, CAs: state.Trust.CAs}
	for name, address := range state.Replicas {
		if name != c.Node {
			c.Peers = append(c.Peers, netip.AddrPortFrom(address, layout.JoinPort).String())
		}
	}
	slices.Sort(c.Peers)
	return c, nil
}

// Appeal asks for a locked node's key, sealed to a state, until it gets it or ctx ends. It passes
// each new reason for waiting to tell.
func Appeal(ctx context.Context, c sealed.Cluster, ticket string, state tpm.Policy, tell func(reason error)) (granted tpm.Sealed, err error) {
	config, err := strangerTLS(c.CAs)
	if err != nil {
		return granted, err
	}
	request, err := json.Marshal(appeal{c.Node, ticket, state})
	if err != nil {
		return granted, err
	}
	replicas := lists.Map(c.Peers, func(peer string) string { return "https://" + peer })
	for told := ""; ; {
		response, err := ask(ctx, config, replicas, appealPath, request)
		if err == nil {
			err = json.Unmarshal(response, &granted)
			return granted, err
		}
		if errors.Is(err, errWaiting) {
			err = fmt.Errorf("waiting for an operator of the cluster to run 'sudo nodectl unlock %s'; the fingerprint is %s", c.Node, state.Fingerprint())
		}
		if err.Error() != told {
			told = err.Error()
			tell(err)
		}
		pause := 2 * time.Second
		if _, refused := errors.AsType[refusal](err); refused {
			pause = time.Minute // each is a warning on a replica
		}
		if !clock.Sleep(ctx, pause) {
			return granted, ctx.Err()
		}
	}
}

// strangerTLS is for a node whose certificate is on its locked disk. It ignores the time, because a
// firmware update may have reset the clock.
func strangerTLS(cas string) (*tls.Config, error) {
	key, err := pki.NewKey()
	if err != nil {
		return nil, err
	}
	own, err := pki.SelfSigned(key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own},
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf, rest := state.PeerCertificates[0], state.PeerCertificates[1:]
			_, err := leaf.Verify(x509.VerifyOptions{Roots: pki.Pool(pki.Certificates(cas)), Intermediates: pki.Pool(rest), CurrentTime: leaf.NotBefore})
			if err != nil || !pki.HasRole(leaf, layout.Replica) {
				return errors.New("it is not a replica of this node's cluster, or the CA was rotated meanwhile")
			}
			return nil
		},
	}, nil
}

// ask returns the first decision of a replica.
func ask(ctx context.Context, config *tls.Config, replicas []string, path string, body []byte) ([]byte, error) {
	var failures []string
	for _, replica := range replicas {
		response, err := post(ctx, config, replica+path, body)
		_, refused := errors.AsType[refusal](err)
		if err == nil || refused || errors.Is(err, errWaiting) {
			return response, err
		}
		failures = append(failures, fmt.Sprintf("%s: %v", strings.TrimPrefix(replica, "https://"), err))
	}
	if failures == nil {
		return nil, refusal("the cluster has no other replica; use the recovery key")
	}
	slices.Sort(failures) // the same text each time
	return nil, fmt.Errorf("cannot reach the cluster: %s", strings.Join(failures, "; "))
}

func post(ctx context.Context, config *tls.Config, url string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := local.Transport(config, 4*time.Second).RoundTrip(request)
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return nil, failed.Err // without the address again
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err = io.ReadAll(io.LimitReader(response.Body, maxMessage))
	if err != nil {
		return nil, err
	}
	text := fmt.Sprintf("%.300s", bytes.TrimSpace(body))
	switch response.StatusCode {
	case http.StatusOK:
		return body, nil
	case http.StatusAccepted:
		return nil, errWaiting
	case http.StatusForbidden:
		return nil, refusal(text)
	}
	return nil, errors.New(text)
}
