//go:build !client

package registry

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
)

// Limits of what a registry can make us look at.
const (
	mostSignatures   = 64
	largestSignature = 1 << 20 // bytes
)

// allowed asks the signature policy about an image that is called as and was found at from.
func (c *Client) allowed(ctx context.Context, from, as name.Reference, digests []v1.Hash, t http.RoundTripper) error {
	policy, err := signature.Read(c.Policy)
	if err != nil {
		return err
	}
	var found []signature.Signature
	asked := false
	for _, needs := range policy.For(as) {
		if needs.Signed() && !asked {
			asked = true
			for _, digest := range digests {
				more, err := signatures(from.Context().Digest(digest.String()), remote.WithContext(ctx), remote.WithTransport(t))
				if err != nil {
					return fmt.Errorf("cannot look for signatures of %s: %w", image.Familiar(as), err)
				}
				found = append(found, more...)
			}
		}
		if err := needs.Check(as, digests, found); err != nil {
			return fmt.Errorf("cannot pull %s: %w (%s)", image.Familiar(as), err, c.Policy)
		}
	}
	return nil
}

// signatures returns those that a registry has for a digest: under the tag that cosign gives
// them, and among what refers to the image. One that cannot be read counts for nothing.
func signatures(of name.Digest, options ...remote.Option) (list []signature.Signature, err error) {
	tag := of.Context().Tag(strings.Replace(of.DigestStr(), ":", "-", 1) + ".sig")
	if i, err := remote.Image(tag, options...); err == nil {
		err = each(i, func(d v1.Descriptor, content []byte) error {
			text, err := base64.StdEncoding.DecodeString(d.Annotations["dev.cosignproject.cosign/signature"])
			if err != nil {
				return err
			}
			s, err := signature.Simple(content, text)
			if err == nil {
				list = append(list, s)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	} else if !missing(err) {
		return nil, err
	}
	index, err := remote.Referrers(of, options...)
	if missing(err) {
		return list, nil
	}
	if err != nil {
		return nil, err
	}
	referrers, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	for _, d := range referrers.Manifests[:min(mostSignatures, len(referrers.Manifests))] {
		i, err := remote.Image(of.Context().Digest(d.Digest.String()), options...)
		if err != nil {
			return nil, err
		}
		err = each(i, func(d v1.Descriptor, content []byte) error {
			switch d.MediaType {
			case signature.BundleType:
				more, err := signature.Bundle(content)
				list = append(list, more...)
				return err
			case signature.JWSType, signature.COSEType:
				s, err := signature.Notation(string(d.MediaType), content)
				if err == nil {
					list = append(list, s)
				}
				return err
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// each reads the layers of a small artifact. What do says against one is only logged: others
// may be right.
func each(i v1.Image, do func(v1.Descriptor, []byte) error) error {
	m, err := i.Manifest()
	if err != nil {
		return err
	}
	for _, d := range m.Layers[:min(mostSignatures, len(m.Layers))] {
		if d.Size < 0 || d.Size > largestSignature {
			continue
		}
		l, err := i.LayerByDigest(d.Digest)
		if err != nil {
			return err
		}
		content, err := l.Compressed() // which checks the digest
		if err != nil {
			return err
		}
		text, err := io.ReadAll(content)
		content.Close()
		if err != nil {
			return err
		}
		if err := do(d, text); err != nil {
			logrus.WithError(err).WithField("digest", d.Digest).Debug("skipped a signature")
		}
	}
	return nil
}

func missing(err error) bool {
	var answer *transport.Error
	return errors.As(err, &answer) && answer.StatusCode == http.StatusNotFound
}
