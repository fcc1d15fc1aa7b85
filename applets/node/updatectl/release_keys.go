package updatectl

import (
	"crypto"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func (r releaseCall) create() error {
	quorum, ceremony, err := r.newRoot()
	if err != nil {
		return err
	}
	lifetime, err := r.duration("expires")
	if err != nil {
		return err
	}
	if err := r.repo.Init(release.InitOptions{Root: quorum, Lifetime: lifetime, Ceremony: ceremony}); err != nil {
		return err
	}
	if ceremony.Request != "" {
		return r.printRequested()
	}
	r.printf("created the repository %s; nodes must trust %s\n", r.repo.Location(), r.rootFile())
	r.printf("created keys in %s; back them up, and move the root keys offline\n\n", r.repo.Keys.Dirs[0])
	return r.show(r.printRoles)
}

// rootFile is a local copy of the repository's root.
func (r releaseCall) rootFile() string {
	if r.repo.Location() != r.repo.Dir {
		return filepath.Join(r.repo.Keys.Dirs[0], release.RootFile)
	}
	return filepath.Join(r.repo.Dir, release.RootFile)
}

func (r releaseCall) refresh() error {
	lifetime, err := r.duration("expires")
	if err != nil {
		return err
	}
	o := release.RefreshOptions{Lifetime: lifetime, Targets: r.flags.Bool("targets"), Root: r.flags.Bool("root"), Request: r.flags.String("request")}
	if err := r.repo.Refresh(o); err != nil {
		return err
	}
	if o.Request != "" {
		return r.printRequested()
	}
	return r.show(r.printRoles)
}

func (r releaseCall) rotate() error {
	quorum, ceremony, err := r.newRoot()
	if err != nil {
		return err
	}
	if err := r.repo.RotateWith(r.operands, quorum, ceremony); err != nil {
		return err
	}
	if ceremony.Request != "" {
		return r.printRequested()
	}
	r.printf("rotated %s; the new keys are in %s, and those not listed here are revoked\n\n", strings.Join(r.operands, ", "), r.repo.Keys.Dirs[0])
	return r.show(r.printRoles)
}

func (r releaseCall) printRequested() error {
	r.printf("wrote %s, and published nothing\n", r.flags.String("request"))
	r.printf("next: 'updatectl release sign' on the host of each root key, then 'updatectl release accept' here\n")
	return nil
}

// newRoot reads the options of init and rotate.
func (r releaseCall) newRoot() (q release.Quorum, c *release.Ceremony, err error) {
	for _, name := range []string{"root-keys", "threshold"} {
		if r.flags.IsSet(name) && r.flags.Int(name) < 1 {
			return q, nil, cli.Usagef("cannot use --%s %d: it must be at least 1", name, r.flags.Int(name))
		}
	}
	c = &release.Ceremony{Request: r.flags.String("request"), PublicKeys: map[string][]crypto.PublicKey{}}
	for _, option := range r.flags.StringSlice("public-key") {
		role, file, ok := strings.Cut(option, "=")
		if !ok || !slices.Contains(release.Roles(), role) {
			return q, nil, cli.Usagef("cannot read --public-key %q: write it like root=holder.pub", option)
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return q, nil, cli.Cannot("read", file, err)
		}
		public, err := release.ParsePublicKey(text)
		if err != nil {
			return q, nil, cli.Cannot("use", file, err)
		}
		c.PublicKeys[role] = append(c.PublicKeys[role], public)
	}
	return release.Quorum{Keys: r.flags.Int("root-keys"), Threshold: r.flags.Int("threshold")}, c, nil
}

func (r releaseCall) key() error {
	file, public, err := r.repo.Keys.Create(r.operands[0], r.flags.String("signer"))
	if err != nil {
		return err
	}
	r.repo.Log(fmt.Sprintf("created %s; give its public key to 'init' or 'rotate' with --public-key %s=FILE", file, r.operands[0]))
	r.printf("%s", public)
	return nil
}

func (r releaseCall) sign() error {
	errOnlyShown := errors.New("dry run")
	review := func(request release.Request) error {
		r.printRequest(request)
		if r.flags.Bool("dry-run") {
			return errOnlyShown
		}
		return r.Out.Flush() // before a passphrase or PIN is asked for
	}
	request, err := r.repo.Keys.Sign(r.operands[0], release.SignOptions{Current: r.flags.String("root"), Review: review})
	if err != nil && !errors.Is(err, errOnlyShown) {
		return err
	}
	r.printf("\n%s has %s\n", r.operands[0], request.Progress())
	if request.Complete() {
		r.printf("next: 'updatectl release accept' on the host that wrote it\n")
	}
	return nil
}

func (r releaseCall) printRequest(request release.Request) {
	r.printf("root %d, valid until %s\n", request.Version, request.Expires.Format(releaseTimeLayout))
	for _, role := range request.Roles {
		r.printf("%s: %d of %d keys must sign\n", role.Name, role.Threshold, len(role.Kept)+len(role.Added))
		for _, id := range role.Kept {
			r.printf("  kept     %s\n", id)
		}
		for _, id := range role.Added {
			r.printf("  added    %s\n", id)
		}
		for _, id := range role.Revoked {
			r.printf("  revoked  %s\n", id)
		}
	}
}

func (r releaseCall) accept() error {
	lifetime, err := r.duration("expires")
	if err != nil {
		return err
	}
	if err := r.repo.Accept(r.operands[0], lifetime); err != nil {
		return err
	}
	r.printf("published the root; keys that are not listed here are revoked\n\n")
	return r.show(r.printRoles)
}
