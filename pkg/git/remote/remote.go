// Package remote asks a Git server for the newest commit of a branch, and downloads packs, over HTTPS or SSH. It always verifies
// the server, and no error has the credential. noded polls with it, and package checkout fetches with it.
// gitprotocol-pack(5), gitprotocol-http(5) and gitprotocol-v2(5) have the protocol.
package remote

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// MaxDownload bounds a pack, in bytes.
const MaxDownload = 32 << 20

const (
	maxResponse  = 2 * MaxDownload // with the list of references, and the framing
	pollTimeout  = 30 * time.Second
	fetchTimeout = 10 * time.Minute
	maxError     = 300
)

// ErrTooLarge says that a pack exceeds MaxDownload.
var ErrTooLarge = fmt.Errorf("its download is larger than %d MiB", MaxDownload>>20)

var errOtherIDs = errors.New("its commits have no SHA-1 IDs, and only those are supported")

// A Repository is a branch on a server.
type Repository struct {
	Settings   gitsource.Settings
	Credential []byte // the value of Settings.Secret
}

// A session is one conversation with git-upload-pack.
type session interface {
	// greeting returns what the server says first.
	greeting() io.Reader
	// ask sends a request, and returns the response.
	ask(request string) (io.Reader, error)
	close()
}

// An offer is what a server's greeting says.
type offer struct {
	isVersion2   bool // then it lists no references
	hasOtherIDs  bool // than SHA-1; only version 2 says so
	head         string
	capabilities []string
}

// Head returns the ID of the branch's newest commit. A server with version 2 of the protocol sends only that branch.
func (r Repository) Head(ctx context.Context) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	err = r.converse(ctx, "version=2", func(s session, o offer) error {
		if o.isVersion2 {
			if o.hasOtherIDs {
				return errOtherIDs
			}
			response, err := s.ask(packet("command=ls-refs") + delimiter + packet("ref-prefix "+r.Settings.Ref()) + flush)
			if err != nil {
				return err
			}
			o, err = readOffer(response, r.Settings.Ref())
			if err != nil {
				return err
			}
		}
		id = o.head
		return r.checkHead(id)
	})
	return id, err
}

func (r Repository) checkHead(id string) error {
	sum, err := hex.DecodeString(id)
	switch {
	case id == "" && r.Settings.Branch == "":
		return errors.New("its default branch has no commit; push one, or give --branch")
	case id == "":
		return fmt.Errorf("it has no branch %s", r.Settings.Branch)
	case err != nil || len(sum) != 20:
		return errOtherIDs
	}
	return nil
}

// converse takes the value of GIT_PROTOCOL.
func (r Repository) converse(ctx context.Context, protocol string, talk func(session, offer) error) (err error) {
	defer func() { err = r.publishable(ctx, err) }()
	l, err := gitsource.ParseURL(r.Settings.URL)
	if err != nil {
		return err
	}
	open := r.openHTTPS
	if l.IsSSH {
		open = r.openSSH
	}
	s, err := open(ctx, l, protocol)
	if err != nil {
		return err
	}
	defer s.close()
	o, err := readOffer(s.greeting(), r.Settings.Ref())
	if err != nil {
		return err
	}
	return talk(s, o)
}

// readOffer reads a greeting of any version, or the response to ls-refs.
func readOffer(r io.Reader, ref string) (o offer, err error) {
	for {
		line, err := readLine(r)
		if err != nil || line == "" {
			return o, err
		}
		if strings.HasPrefix(line, "# service=") { // a flush follows it
			if _, err := readLine(r); err != nil {
				return o, err
			}
			continue
		}
		line, capabilities, hasThem := strings.Cut(line, "\x00")
		if hasThem {
			o.capabilities = strings.Fields(capabilities)
		}
		if id, name, _ := strings.Cut(line, " "); name == ref {
			o.head = id
		}
		o.isVersion2 = o.isVersion2 || line == "version 2"
		o.hasOtherIDs = o.hasOtherIDs || line == "object-format=sha256"
	}
}

// publishable returns an error that every role may read. A server's words may have the token, or steer a terminal.
func (r Repository) publishable(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, ErrTooLarge) {
		return err
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errors.New("the server has not responded in time")
	}
	text := withoutLocalAddress(err)
	user, token := r.login()
	for _, private := range []string{basicLogin(cmp.Or(user, defaultUser), token), basicLogin(bitbucketUser, token), token, user} {
		if token != "" && private != defaultUser && private != "" {
			text = strings.ReplaceAll(text, private, "***")
		}
	}
	printable := func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return '?'
	}
	return refusal{text: fmt.Sprintf("%.*s", maxError, strings.Map(printable, text)), wait: RetryAfter(err)}
}

// credentialText is the credential as its owner has meant it, whatever an editor has added.
func (r Repository) credentialText() string {
	return strings.TrimSpace(string(document.Normalize(r.Credential)))
}

// CheckCredential says whether the credential has the form that the URL needs.
func (r Repository) CheckCredential() error {
	l, err := gitsource.ParseURL(r.Settings.URL)
	if err != nil {
		return err
	}
	if l.IsSSH {
		_, err := r.signer()
		return err
	}
	if strings.Contains(r.credentialText(), "\n") {
		return fmt.Errorf("the secret %s has several lines; for HTTPS it has to be TOKEN or USER:TOKEN", r.Settings.Secret)
	}
	return nil
}
